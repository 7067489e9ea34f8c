//! Fuzzes the options that take `[SERVICE=]VALUE`.

use clap::{Args, Command, FromArgMatches};
use lvs_core::conf::Config;
use lvs_core::rule::NoNames;
use lvs_core::table_file::TableFile;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::WatchArgs;
use crate::config::check_options::CheckOptions;
use crate::config::options::Options;

const RULES: &str =
    "-A -t 10.0.0.9:53\n-a -t 10.0.0.9:53 -r 10.0.0.1\n-A -u 10.0.0.9:53\n-a -u 10.0.0.9:53 -r 10.0.0.1
    -A -t [fd00::9]:443\n-a -t [fd00::9]:443 -r [fd00::1]:443\n-A -f 1\n-a -f 1 -r 10.0.0.1";
const PREFIXES: [&str; 9] = [
    "",
    "",
    "10.0.0.9:53=",
    "10.0.0.9:53/tcp=",
    "10.0.0.9:53/udp=",
    "[fd00::9]:443=",
    "[FD00:0::9]:443/tcp=",
    "fwmark:1=",
    "10.0.0.8:80=",
];
const TIMES: &[&str] = &["0", "1", "0.3", "500ms", "2m"];
const OPTIONS: [(&str, &[&str]); 7] = [
    ("--check", &["http://:80/a?b=c", "dns:///example.com", ":81"]),
    ("--check-status", &["200-299", "401,200-399"]),
    ("--interval", TIMES),
    ("--timeout", TIMES),
    ("--retries", &["0", "2", "4294967295"]),
    ("--reset-after", TIMES),
    ("--suspect-after", TIMES),
];

/// Generates one option, which sometimes has stray text in its value.
fn argument() -> impl Strategy<Value = String> {
    let option = select(&OPTIONS[..]).prop_flat_map(|(name, values)| (Just(name), select(values)));
    let stray = prop::option::weighted(0.15, (any::<prop::sample::Index>(), "[]\\[=:/,.0-9a-zé \t\r-]{1,3}"));

    (option, select(&PREFIXES[..]), stray).prop_map(|((name, value), prefix, stray)| {
        let mut value = format!("{prefix}{value}");
        if let Some((position, text)) = stray {
            value.insert_str(position.index(value.len() + 1), &text);
        }
        format!("{name}={value}")
    })
}

/// Returns the options if a daemon would start with them.
fn accept(arguments: &[String]) -> Option<WatchArgs> {
    let command = WatchArgs::augment_args(Command::new("watch").no_binary_name(true));
    let line = ["--rules=rules"].into_iter().chain(arguments.iter().map(String::as_str));
    let args = WatchArgs::from_arg_matches(&command.try_get_matches_from(line).ok()?).ok()?;
    (args.conflict().is_none() && checks(&args.checks).is_some()).then_some(args)
}

fn checks(options: &CheckOptions) -> Option<Config> {
    let mut parsed = TableFile::parse("rules", RULES, &NoNames).into_config("rules");
    options.apply(&mut parsed).ok()?;
    Some(parsed.config)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn settings_mean_the_same_in_any_order_and_after_they_were_stored(
        settings in prop::collection::vec(argument(), 1..5),
    ) {
        let arguments = [vec!["--check=[fd00::9]:443=https://".to_owned()], settings].concat();
        let reversed = accept(&Vec::from_iter(arguments.iter().rev().cloned()));
        let Some(args) = accept(&arguments) else {
            prop_assert!(reversed.is_none());
            return Ok(());
        };

        let words = args.compared_options(|_| None);
        prop_assert_eq!(&reversed.unwrap().compared_options(|_| None), &words);
        // The words spell out the defaults, so that they equal the options of an earlier release.
        let spelled_out = accept(&words).unwrap();
        prop_assert_eq!(&spelled_out.compared_options(|_| None), &words);
        let Options { via, timings, .. } = spelled_out.options();
        prop_assert_eq!(spelled_out.options(), Options { has_default_reset: false, via, timings, ..args.options() });

        let stored: CheckOptions = serde_json::from_value(serde_json::json!(args.checks)).unwrap();
        prop_assert_eq!(checks(&stored), checks(&args.checks));
    }
}

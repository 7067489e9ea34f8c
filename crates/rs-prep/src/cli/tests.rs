use clap::CommandFactory;

use super::*;

#[test]
fn clap_definition_is_valid() {
    Cli::command().debug_assert();
}

#[test]
fn out_of_range_ports_are_rejected() {
    for args in ["check 10.0.0.1 -p 0", "probe 10.0.0.1 -d ens192 -p 0", "probe 10.0.0.1 -d ens192 -p 65536"]
    {
        let error = Cli::try_parse_from(format!("rs-prep {args}").split(' ')).unwrap_err().to_string();
        assert!(error.contains("1..=65535"), "{error}");
    }
}

#[test]
fn every_subcommand_has_a_valid_example() {
    assert_eq!(lvs_core::runtime::cli::bad_examples::<Cli>(), Vec::<String>::new());
}

#[test]
fn man_page_lists_every_subcommand_and_option() {
    let page = include_str!("../../../../man/rs-prep.8");
    assert_eq!(lvs_core::runtime::cli::missing_in_manual::<Cli>(page), Vec::<String>::new());
}

#[test]
fn a_file_in_place_of_the_vips_is_the_configuration() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/keepalived.conf");
    let parse = |words: &[&str]| {
        let words = ["rs-prep", "check"].iter().chain(words);
        Cli::try_parse_from(with_config_option(words.map(OsString::from).collect()))
    };
    let Command::Check(args) = parse(&["--json", file]).unwrap().subcommand else { unreachable!() };
    assert_eq!((args.which.config, args.which.vips), (Some(file.into()), Vec::new()));
    for wrong in [&["192.0.2.1", file][..], &["192.0.2.300"], &[file, "--tunnel"]] {
        assert!(parse(wrong).is_err(), "{wrong:?}");
    }
}

#[test]
fn persist_without_a_format_lists_the_formats() {
    let message = |line: &str| missing_format(&Vec::from_iter(line.split(' ').map(OsString::from)));
    assert!(message("rs-prep persist 192.0.2.1").unwrap().contains("networkd, ifupdown"));
    for other in ["rs-prep persist --format unit", "rs-prep persist --help", "rs-prep heal"] {
        assert_eq!(message(other), None, "{other}");
    }
}

#[test]
fn guessed_subcommands_name_the_right_one() {
    let message = |line: &str| guessed_subcommand(&Vec::from_iter(line.split(' ').map(OsString::from)));
    assert!(message("rs-prep status").unwrap().ends_with("rs-prep check"));
    assert!(message("rs-prep -q 192.0.2.1/32").unwrap().ends_with("rs-prep up 192.0.2.1"));
    assert_eq!(message("rs-prep chekc"), None);
}

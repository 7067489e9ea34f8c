use std::net::IpAddr;

use clap::Parser;

use super::args::Cli;
use crate::config::{DaemonConfig, Vip};
use crate::protocol::packet::{Auth, Version};

fn parse_config(args: &str) -> anyhow::Result<DaemonConfig> {
    let args = ["vrrpd"].into_iter().chain(args.split_whitespace());
    let cli = Cli::try_parse_from(args)?;
    cli.run.router.config()
}

#[test]
fn options_configure_one_router() {
    let setup = parse_config(
        "--interface ens192 --vrid 51 --priority 150 --vip 192.168.15.111/32 --password your_password",
    )
    .unwrap();
    let spec = &setup.instances[0];
    assert_eq!((spec.vrid, spec.params.priority, spec.params.version), (51, 150, Version::V2));
    assert_eq!(spec.advert_filter.auth, Auth::Pass(*b"your_pas"));
    assert_eq!(spec.vips, [Vip::plain("ens192", "192.168.15.111".parse().unwrap())]);
    let ipv6 = parse_config("--interface e0 --vrid 1 --vip fe80::1 --interval 100ms").unwrap();
    assert_eq!(ipv6.instances[0].params.version, Version::V3);
    assert_eq!(ipv6.instances[0].mcast_group, "ff02::12".parse::<IpAddr>().unwrap());
}

#[test]
fn password_is_the_first_line_of_its_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let args = format!("--interface e0 --vrid 1 --vip 10.0.0.1 --password-file {}", file.path().display());
    assert!(parse_config(&args).unwrap_err().to_string().contains("is empty"));
    std::fs::write(&file, "secret\r\nmore\n").unwrap();
    assert_eq!(parse_config(&args).unwrap().instances[0].advert_filter.auth, Auth::Pass(*b"secret\0\0"));
}

#[test]
fn invalid_options_are_rejected_with_advice() {
    for (args, advice) in [
        ("--interface e0 --vrid 1 --vip 10.0.0.1/24", "10.0.0.1/32"),
        ("--interface e0 --vrid 0 --vip 10.0.0.1", "1..=255"),
        ("--interface e0 --vrid 1", "--vip"),
        ("--interface e0 --vrid 1 --vip 10.0.0.1 --interval 0.5", "--v3"),
        ("--interface e0 --vrid 1 --vip 10.0.0.1 --interval 0", "10 ms"),
        ("--interface e0 --vrid 1 --vip 10.0.0.1 --interval 1m", "40.95 s"),
        ("--interface e0 --vrid 1 --vip 10.0.0.1 --interval 1e3", "is not a duration"),
        ("--interface e0 --vrid 1 --vip 10.0.0.1 --config x", "cannot be used with"),
        ("--interface e0 --vrid 1 --vip 10.0.0.1 --v3 --password x", "version 3 has none"),
        ("--interface e0 --vrid 1 --vip 2001:db8::1/128 --password x", "IPv6 is always version 3"),
        ("", "--config"),
    ] {
        let error = parse_config(args).unwrap_err().to_string();
        assert!(error.contains(advice), "{args}: {error}");
    }
}

#[test]
fn the_options_are_consistent() {
    use clap::CommandFactory;
    Cli::command().debug_assert();
}

#[test]
fn every_subcommand_has_a_valid_example() {
    assert_eq!(lvs_core::runtime::cli::bad_examples::<Cli>(), Vec::<String>::new());
}

#[test]
fn the_manual_page_names_every_subcommand_and_option() {
    let page = include_str!("../../../../man/vrrpd.8");
    assert_eq!(lvs_core::runtime::cli::missing_in_manual::<Cli>(page), Vec::<String>::new());
}

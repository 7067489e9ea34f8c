//! Helpers for the tests of `check`.
mod addresses;
mod scheduling;
mod syntax;

use std::net::IpAddr;

use lvs_core::conf::findings::report::Format;
use lvs_core::conf::{Env, NoFiles};
use lvs_core::ipvs::plan::Timeouts;
use lvs_core::rule::NoNames;
use lvs_core::table_findings::{Reach, Texts};

use super::*;

fn rules(text: &str) -> Located {
    locate("rules", text, &NoNames)
}

fn json(text: &str) -> Located {
    locate("t.json", text, &NoNames)
}

fn conf(text: &str) -> Located {
    let (config, findings) = conf::parse("k.conf", text.as_bytes(), &mut NoFiles, &Env::default());
    let texts = Texts::from([("k.conf".to_owned(), text.as_bytes().to_vec())]);
    Located::of_config(&config, findings, texts)
}

/// A director that is directly connected to the real servers .109 and .110.
fn connected() -> Host {
    let way = |n: u8, reach| (IpAddr::from([192, 168, 15, n]), reach);
    let router = Reach::Router([192, 168, 15, 1].into());
    Host {
        reach: [
            way(109, Reach::Link),
            way(110, Reach::Link),
            way(100, Reach::Local),
            way(50, router),
            way(60, Reach::Nowhere),
        ]
        .into(),
        timeouts: Some(Timeouts { tcp: 900, tcp_fin: 120, udp: 300 }),
        setting: None,
    }
}

/// Returns the code and line of each warning and error.
fn codes(located: &Located) -> Vec<(&'static str, u32)> {
    let found = warnings(located, &connected());
    found.iter().filter(|d| d.severity > Severity::Note).map(|d| (d.code, d.line())).collect()
}

const VALID: &str =
    "-A -t 192.168.15.111:443 -s rr\n-a -t 192.168.15.111:443 -r 192.168.15.109:443 -g -w 1\n";

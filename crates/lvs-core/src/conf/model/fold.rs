//! Checks that all real servers of a virtual server have alike are kept once: they are two thirds of a large configuration.

use std::borrow::Cow;

use super::{Check, RealServer, VirtualServer};

impl VirtualServer {
    /// The checks of one of its real servers, [folded](Self::is_folded) or not.
    pub fn checks_of<'a>(&'a self, server: &'a RealServer) -> impl Iterator<Item = Cow<'a, Check>> {
        let holder = self.holder(server);
        holder.checks.iter().map(move |check| aimed(check, holder, server))
    }

    /// The real server that holds the checks of this one, but for their address.
    pub(crate) fn holder<'a>(&'a self, server: &'a RealServer) -> &'a RealServer {
        self.real_servers.first().filter(|_| self.is_folded).unwrap_or(server)
    }

    /// Frees the checks of all real servers.
    pub fn drop_checks(&mut self) {
        self.real_servers.iter_mut().for_each(|server| server.checks = Vec::new());
        self.is_folded = false;
    }

    /// Leaves the checks to the first real server, if nothing but their places is lost by that.
    pub(in crate::conf) fn fold(&mut self) {
        let Some((first, others)) = self.real_servers.split_first_mut() else { return };
        let is_like_first = |server: &RealServer| {
            let is_same = |(own, its): (&Check, &Check)| {
                // A port that is written counts with `--via vip`, whichever it is.
                own.probe.connect_to.is_written() == its.probe.connect_to.is_written()
                    && own.log_all_failures.is_written() == its.log_all_failures.is_written()
                    && *own == *aimed(its, first, server)
            };
            server.checks.len() == first.checks.len() && server.checks.iter().zip(&first.checks).all(is_same)
        };
        if others.iter().all(is_like_first) {
            others.iter_mut().for_each(|server| server.checks = Vec::new());
            self.is_folded = true;
        }
    }

    /// Gives each real server its own checks again.
    pub(in crate::conf) fn unfold(&mut self) {
        let Some((first, others)) = self.real_servers.split_first_mut().filter(|_| self.is_folded) else {
            return;
        };
        for server in others {
            server.checks =
                first.checks.iter().map(|check| aimed(check, first, server).into_owned()).collect();
        }
        self.is_folded = false;
    }
}

/// A check of one real server as another one has it: it goes to that one, unless it goes to a third host.
fn aimed<'c>(check: &'c Check, from: &RealServer, to: &RealServer) -> Cow<'c, Check> {
    let (from, to) = (from.endpoint.addr, to.endpoint.addr);
    let mut check = Cow::Borrowed(check);
    if check.probe.connect_to.addr == from && from != to {
        check.to_mut().probe.connect_to.value.addr = to;
    }
    check
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;

    use crate::conf::{Config, Env, NoFiles, parse, parse_folded};
    use crate::desired::ServiceHealth;

    const CHECKS: &[&str] = &[
        "",
        "TCP_CHECK {\n}",
        "TCP_CHECK {\nconnect_port 80\n}",
        "TCP_CHECK {\nconnect_ip 10.0.0.1\n}",
        "TCP_CHECK {\nlog_all_failures off\n}",
        "TCP_CHECK {\nalpha\n}\nPING_CHECK {\n}",
        "HTTP_GET {\nurl {\npath /\n}\n}",
        "FILE_CHECK {\ntrack_file none\n}",
    ];

    /// A virtual server of which most real servers have the same checks.
    fn block() -> impl Strategy<Value = String> {
        let server = (1..5u8, prop::option::weighted(0.2, select(CHECKS)));
        (80..82u16, select(CHECKS), vec(server, 0..4)).prop_map(|(port, usual, servers)| {
            let server = |(n, own): &(u8, Option<&str>)| {
                format!("real_server 10.0.0.{n} {{\n{}\n}}\n", own.unwrap_or(usual))
            };
            format!(
                "virtual_server 10.0.1.1 {port} {{\n{}}}\n",
                servers.iter().map(server).collect::<String>()
            )
        })
    }

    /// All that a daemon makes of the checks.
    fn meaning(config: &Config) -> Vec<impl PartialEq + std::fmt::Debug + use<>> {
        let each = config.virtual_servers.iter().map(|vs| {
            let checks = vs.real_servers.iter().map(|server| {
                let each = vs.checks_of(server).map(|c| (c.probe.connect_to.is_written(), c.into_owned()));
                (*server.endpoint, each.collect::<Vec<_>>())
            });
            (checks.collect::<Vec<_>>(), ServiceHealth::assumed(vs))
        });
        each.collect()
    }

    proptest! {
        #[test]
        fn folded_checks_mean_the_same(blocks in vec(block(), 1..4), logs in any::<bool>()) {
            let text = blocks.concat() + if logs { "global_defs {\nchecker_log_all_failures\n}" } else { "" };
            let [(whole, all), (folded, said)] =
                [parse, parse_folded].map(|parse| parse("f", text.as_bytes(), &mut NoFiles, &Env::default()));
            prop_assert_eq!(meaning(&whole), meaning(&folded));
            let [all, said] = [all, said].map(|list| list.into_iter().map(|d| d.message).collect::<BTreeSet<_>>());
            prop_assert_eq!(all, said);
        }
    }

    #[test]
    fn checks_that_are_alike_are_held_once() {
        let server = |n| format!("real_server 10.0.0.{n} {{\nHTTP_GET {{\nurl {{\npath /\n}}\n}}\n}}\n");
        let text = format!("virtual_server 10.0.1.1 80 {{\n{}}}\n", [1, 2, 3].map(server).concat());
        let held = [parse, parse_folded].map(|parse| {
            let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
            config.virtual_servers[0].real_servers.iter().map(|server| server.checks.len()).sum::<usize>()
        });
        assert_eq!(held, [3, 1]);
    }
}

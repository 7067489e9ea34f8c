//! Builds the command lines of the children from keepalived's options, `VRRPD_OPTIONS` and `TCPCHECK_OPTIONS`.
//!
//! The daemons' own options are variables, not flags, so that the original keepalived still starts after a rollback.

use std::ffi::OsString;
use std::io;

use lvs_core::runtime::cli::BraceTolerance;

use super::options::Options;

/// The options for one child that an environment variable holds.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extra(Vec<String>);

impl Extra {
    /// Splits the value of `variable` as a shell would.
    pub(super) fn parse(variable: &str, value: Option<OsString>) -> io::Result<Self> {
        let words = value.unwrap_or_default().to_str().and_then(shlex::split);
        words
            .map(Self)
            .ok_or_else(|| io::Error::other(format!("{variable} has an unclosed quote or is not UTF-8")))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the value of a long option, or any text for a flag.
    pub(super) fn get(&self, option: &str) -> Option<&str> {
        self.0.iter().enumerate().find_map(|(at, word)| match word.strip_prefix(option)? {
            "" => Some(self.0.get(at + 1).map_or("", String::as_str)),
            rest => rest.strip_prefix('='),
        })
    }

    /// Appends each of `defaults` and of the flags for both children that is not among these options, and then these options.
    fn append_to<'a>(
        &self,
        mut args: Vec<OsString>,
        defaults: impl IntoIterator<Item = Option<Vec<&'a str>>>,
    ) -> Vec<OsString> {
        let defaults = defaults
            .into_iter()
            .flatten()
            .chain([vec![BraceTolerance::FLAG]])
            .filter(|words| self.get(words[0]).is_none());
        args.extend(defaults.flatten().map(OsString::from));
        args.extend(self.0.iter().map(OsString::from));
        args
    }
}

/// Returns vrrpd's arguments. `socket` is the name of its control socket.
pub(super) fn vrrpd(options: &Options, socket: &str) -> Vec<OsString> {
    let defaults =
        [Some(vec!["--socket", socket]), options.log_detail.then(|| vec!["--verbose"]), config_id(options)];
    options.vrrpd.append_to(vec!["--config".into(), options.file.clone().into()], defaults)
}

pub(super) fn tcpcheck(options: &Options) -> Vec<OsString> {
    let defaults = [
        Some(vec!["--ipvs"]),
        (!options.dont_release_ipvs).then(|| vec!["--clear-on-exit"]),
        config_id(options),
    ];
    options.tcpcheck.append_to(vec!["watch".into(), "--config".into(), options.file.clone().into()], defaults)
}

fn config_id(options: &Options) -> Option<Vec<&str>> {
    options.config_id.as_deref().map(|id| vec!["--config-id", id])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(vrrpd: &str, tcpcheck: &str) -> io::Result<Options> {
        let mut options = Options::read(["keepalived", "-f", "F"].map(OsString::from)).unwrap();
        options
            .read_environment(|name| Some(if name == "VRRPD_OPTIONS" { vrrpd } else { tcpcheck }.into()))?;
        Ok(options)
    }

    #[test]
    fn variables_add_options_and_replace_defaults() {
        let options = options("--socket=lan --record '/a b'", " --ipvs  --via vip ").unwrap();
        assert_eq!(options.socket, "lan");
        assert_eq!(
            vrrpd(&options, &options.socket),
            ["--config", "F", BraceTolerance::FLAG, "--socket=lan", "--record", "/a b"]
        );
        assert_eq!(
            tcpcheck(&options),
            ["watch", "--config", "F", "--clear-on-exit", BraceTolerance::FLAG, "--ipvs", "--via", "vip"]
        );
    }

    #[test]
    fn unclosed_quote_and_other_host_id_are_refused() {
        assert!(options("", "--drain-file 'a").unwrap_err().to_string().contains("TCPCHECK_OPTIONS"));
        assert!(options("--config-id d2", "").is_err() && options("", "-i d2").is_err());
    }
}

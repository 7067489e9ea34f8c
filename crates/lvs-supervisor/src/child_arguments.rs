//! Builds the command lines of the children from keepalived's options, `VRRPD_OPTIONS` and `TCPCHECK_OPTIONS`.

use std::ffi::OsString;

use super::options::Options;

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
    use std::io;

    use lvs_core::runtime::cli::BraceTolerance;

    use super::*;

    fn options(vrrpd: &str, tcpcheck: &str) -> io::Result<Options> {
        let mut options = Options::read(["keepalived", "-f", "F"].map(OsString::from)).unwrap();
        options
            .read_environment(|name| Some(if name == "VRRPD_OPTIONS" { vrrpd } else { tcpcheck }.into()))?;
        Ok(options)
    }

    #[test]
    fn variables_add_options_and_replace_defaults() {
        let options = options("--socket=lan --record '/a b'", " --ipvs\r\n\t--via vip ").unwrap();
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

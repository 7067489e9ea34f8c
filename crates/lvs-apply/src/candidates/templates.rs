//! The files that `--edit both` opens on a new director. They are the README's, with every line as a comment. No I/O.

use lvs_protocol::candidates::Kind;

const RULES: &str = "\
# The services and their real servers. Each line has the arguments of one ipvsctl command.
# Remove the '#' before the last three lines, and enter your VIP and your servers.
# First run this on each server: rs-prep up VIP

#-A -t 192.168.15.111:443 -s rr
#-a -t 192.168.15.111:443 -r 192.168.15.109 -g
#-a -t 192.168.15.111:443 -r 192.168.15.110 -g
";

const OPTIONS: &str = r#"# The options of the health checks and of the failover; see tcpcheck(8) and vrrpd(8).
# Remove the '#' before the last two lines, and enter your VIP, your health page and this host's interface.
# If your servers have no health page, omit --check and its URL. No other cluster on the LAN may have the same --vrid.

#TCPCHECK_OPTIONS="--rules /etc/lvs/rules --check https://192.168.15.111/healthz"
#VRRPD_OPTIONS="--interface ens192 --vrid 51 --vip 192.168.15.111"
"#;

pub(super) fn of(kind: Kind) -> &'static [u8] {
    match kind {
        Kind::Rules => RULES.as_bytes(),
        Kind::Options => OPTIONS.as_bytes(),
    }
}

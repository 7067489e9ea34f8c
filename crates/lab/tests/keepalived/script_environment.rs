//! What scripts and FIFO readers find when they run.

use lab::fixtures::vrrp_routers::file;
use lab::{SECONDS, wait};

use crate::{BINARIES, CONF, host};

#[test]
fn fifo_belongs_to_the_script_user_and_umask_applies() {
    let host = host();
    host.script("/run/bin/reader", "read line <$1; echo $(umask) $(stat -c '%U %a' $1) >/tmp/seen");
    for (umask, expected) in [("", "0177 nobody 600\n"), ("umask IWGRP | IROTH", "0024 nobody 640\n")] {
        let fifo = "vrrp_notify_fifo /run/fifo\n vrrp_notify_fifo_script /run/bin/reader";
        host.write(
            CONF,
            &format!("global_defs {{\n script_user nobody\n {umask}\n {fifo}\n}}\n{}", file(100, "")),
        );
        for keepalived in BINARIES {
            host.ok("rm -f /run/fifo /tmp/seen");
            let parent = host.spawn(&format!("{keepalived} -n -l"));
            wait(20 * SECONDS, &format!("{expected} from {keepalived}"), || {
                host.run("cat /tmp/seen").stdout == expected
            });
            assert_eq!(parent.stop(20 * SECONDS), 0, "{}", parent.log());
        }
    }
}

//! The files and the other programs around keepalived.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::Path;

use anyhow::Result;
use lvs_core::addr::{Family, Prefix};
use lvs_core::conf::{Env, NoFiles, parse};
use lvs_core::desired::with_all_alive;
use lvs_core::ipvs::plan::{Scope, diff};
use lvs_core::ipvs::table::Table;
use lvs_core::sys::rtnl::{Address, Rtnl};
use nix::mount::{MsFlags, mount};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use crate::storm::plan::config::render;
use crate::storm::plan::config::site::{NOTIFY_FIFO, REPORT_FIFO, SCRIPT_DIRECTORY, TRACKED_FILE, scripts};
use crate::storm::plan::topology::{MAIN_MARK, MAIN_PORT, NIC};
use crate::storm::plan::{Director, Instance, Layout, Node, ScriptFile, Settings, SiteOp};
use crate::storm::play::network::{with_link, write_sysctls};
use crate::{Host, SECONDS, pause};

/// The user that owns other people's files.
const OTHER_USER: Option<u32> = Some(1000);
const IP_PROGRAMS: &[&str] = &["/usr/bin/ip", "/bin/ip", "/usr/sbin/ip", "/sbin/ip"];

pub(super) fn prepare(host: &Host, node: Node, settings: &Settings) {
    write_sysctls(host, &[("ipv4/conf/all/promote_secondaries", settings.get("promote"))]);
    if settings.is_on("foreign") {
        host.namespaces().ip(&format!(
            "address add 10.7.0.{}/24 dev {NIC}\nroute add 10.9.0.0/16 via 10.0.0.4 metric 7\n\
             rule add from 10.7.0.0/24 table 9 priority 900\n",
            node.number()
        ));
        if settings.layout() != Layout::Vrrp {
            host.ok("ipvsctl -A -f 9 -s rr");
        }
    }
    mark_packets(host, settings);
    if let (Node::Director(director), true) = (node, settings.is_on("restored")) {
        restore_rules(host, director, settings);
    }
    host.in_mounts(|| {
        mount(Some("tmp"), "/tmp", Some("tmpfs"), MsFlags::empty(), None::<&str>)?;
        for ip in IP_PROGRAMS.iter().filter(|ip| settings.is_on("no-iproute2") && Path::new(ip).is_file()) {
            mount(Some("/dev/null"), *ip, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
        }
        make_fifo(REPORT_FIFO, 0o666, None)?;
        if settings.text("fifo") == "foreign" {
            make_fifo(NOTIFY_FIFO, 0o600, OTHER_USER)?;
        }
        fs::write(TRACKED_FILE, "0\n")?;
        let directory = Path::new(SCRIPT_DIRECTORY);
        fs::create_dir_all(directory.join("root"))?;
        fs::create_dir(directory.join("user"))?;
        symlink("../root", directory.join("user/link"))?;
        Ok(chown(directory.join("user"), OTHER_USER, None)?)
    });
    publish(host, settings);
}

/// Marks the packets of the main service, if the site needs that. Not every test kernel has a firewall for IPv4.
pub(super) fn mark_packets(host: &Host, settings: &Settings) {
    if settings.text("target") == "mark" {
        let packets = format!("match ip dst {} match ip dport {MAIN_PORT} 0xffff", Instance::A.vip());
        host.ok(&format!("tc qdisc add dev {NIC} ingress"));
        host.ok(&format!(
            "tc filter add dev {NIC} ingress protocol ip u32 {packets} action skbedit mark {MAIN_MARK}"
        ));
    }
}

/// Loads the table that the site has while all servers are up. As in the output of `ipvsadm --save`, they are sorted.
fn restore_rules(host: &Host, director: Director, settings: &Settings) {
    let mut correct = settings.clone();
    correct.set("typo=none".parse().expect("a valid setting"));
    let (config, _) = parse("site", render(&correct, director).as_bytes(), &mut NoFiles, &Env::default());
    let rules = diff(&Table::default(), &with_all_alive(&config), &Scope::wanted());
    host.load_rules(&rules.iter().map(|rule| format!("{rule}\n")).collect::<String>());
}

fn make_fifo(path: &str, mode: u32, owner: Option<u32>) -> Result<()> {
    mkfifo(path, Mode::empty())?;
    fs::set_permissions(path, Permissions::from_mode(mode))?;
    Ok(chown(path, owner, owner)?)
}

/// Installs the scripts, each in one atomic step, and deletes their previous version.
fn publish(host: &Host, settings: &Settings) {
    let directory = host.path(SCRIPT_DIRECTORY);
    let previous = fs::read_link(directory.join("data")).ok();
    let version = format!("{}+", previous.as_deref().unwrap_or(Path::new("version")).display());
    let link = |target: &str, name: &str| {
        symlink(target, directory.join("new"))
            .and_then(|()| fs::rename(directory.join("new"), directory.join(name)))
    };
    let install = || -> Result<()> {
        fs::create_dir(directory.join(&version))?;
        for (name, file, commands) in scripts(settings) {
            write_script(&directory.join(&version).join(name), file, &commands)?;
        }
        link(&version, "data")?;
        for (name, file, _) in scripts(settings) {
            match file {
                ScriptFile::Missing => {}
                ScriptFile::Linked => link(&format!("data/{name}"), name)?,
                ScriptFile::ForeignLink => {
                    fs::rename(directory.join(&version).join(name), directory.join("root").join(name))?;
                    link(&format!("user/link/{name}"), name)?;
                }
                _ => fs::rename(directory.join(&version).join(name), directory.join(name))?,
            }
        }
        Ok(previous.map_or(Ok(()), |previous| fs::remove_dir_all(directory.join(previous)))?)
    };
    install().expect("a writable script directory");
}

fn write_script(path: &Path, file: ScriptFile, commands: &str) -> Result<()> {
    let interpreter = if file == ScriptFile::NoInterpreter { "" } else { "#!/bin/sh\n" };
    fs::write(path, format!("{interpreter}{commands}"))?;
    let mode = match file {
        ScriptFile::Private => 0o700,
        ScriptFile::Unexecutable => 0o644,
        ScriptFile::Writable => 0o777,
        _ => 0o755,
    };
    fs::set_permissions(path, Permissions::from_mode(mode))?;
    Ok(chown(path, OTHER_USER.filter(|_| file == ScriptFile::Foreign), None)?)
}

/// Does what another program does to a director's files or network. Other operations are ignored.
pub(super) fn disturb(op: SiteOp, host: &Host, node: Node, settings: &Settings) {
    let vip = settings.vips(Instance::A)[0];
    match op {
        SiteOp::Publish => publish(host, settings),
        SiteOp::Uninstall => {
            // A script may already be missing.
            let _ = ["check", "hook"].map(|name| fs::remove_file(host.path(SCRIPT_DIRECTORY).join(name)));
        }
        SiteOp::Reapply => with_link(host, NIC, |rtnl, link| {
            let own = Address::new(link, Prefix { addr: node.address(Family::Inet), len: 24 });
            remove_addresses(rtnl, |a| a.link == link && a.prefix.addr == vip.addr)?;
            pause(SECONDS / 100);
            remove_addresses(rtnl, |a| a.prefix == own.prefix)?;
            pause(SECONDS / 20);
            Ok(rtnl.add_address(&own)?)
        }),
        SiteOp::DeleteVip => {
            with_link(host, "lo", |rtnl, lo| remove_addresses(rtnl, |a| a.link != lo && a.prefix == vip));
        }
        SiteOp::AddVip => with_link(host, NIC, |rtnl, link| {
            let is_present = rtnl.addresses()?.iter().any(|address| address.prefix.addr == vip.addr);
            Ok(if is_present { Ok(()) } else { rtnl.add_address(&Address::new(link, vip)) }?)
        }),
        SiteOp::DeleteRoutes => host.namespaces().ip("route flush 10.9.0.0/16 table all\n"),
        SiteOp::Restart | SiteOp::Abort | SiteOp::Orphan | SiteOp::Test | SiteOp::Dump => {}
    }
}

fn remove_addresses(rtnl: &mut Rtnl, is_target: impl Fn(&Address) -> bool) -> Result<()> {
    Ok(rtnl
        .addresses()?
        .iter()
        .filter(|a| is_target(a))
        .try_for_each(|address| rtnl.remove_address(address))?)
}

//! Looks up the names in routes and rules: interfaces in the kernel, and all others in the files of iproute2.

use std::path::{Path, PathBuf};

use neli::consts::nl::NlmF;
use neli::consts::rtnl::{Ifla, IflaInfo, Rtm};
use neli::rtnl::Ifinfomsg;

use super::{Link, Rtnl};
use crate::nlattr::{parse, text};
use crate::routing::{Entry, Namespace, Resolved};
use crate::sys::file;
use crate::text::integer::c_unsigned;

const DIRECTORIES: [&str; 3] = ["/etc/iproute2", "/usr/share/iproute2", "/usr/lib/iproute2"];
const IFLA_VRF_TABLE: u16 = 1;

/// A route or rule has a name that this host does not know.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UnknownName(String);

impl Rtnl {
    /// Replaces the names of interfaces, tables and the like with their current numbers.
    pub fn resolve(&mut self, entry: &Entry) -> Result<Resolved, UnknownName> {
        entry.resolve(|namespace, name| self.look_up(namespace, name).map_err(UnknownName))
    }

    fn look_up(&mut self, namespace: Namespace, name: &str) -> Result<u32, String> {
        let database = match namespace {
            Namespace::Interface => {
                let index = self.link_message(name).and_then(|body| Some(Link::decode(&body)?.index));
                return index.ok_or_else(|| format!("there is no interface {name}"));
            }
            Namespace::Vrf => {
                let table = self.link_message(name).and_then(|body| vrf_table(&body));
                return table.ok_or_else(|| format!("there is no VRF {name}"));
            }
            Namespace::IpProtocol => {
                return ip_protocol(name).ok_or_else(|| format!("{name} is not defined in /etc/protocols"));
            }
            Namespace::Table => "rt_tables",
            Namespace::Protocol => "rt_protos",
            Namespace::Scope => "rt_scopes",
            Namespace::Tos => "rt_dsfield",
            Namespace::Realm => "rt_realms",
            Namespace::Group => "group",
        };
        iproute2_number(database, name)
            .ok_or_else(|| format!("{name} is not defined in /etc/iproute2/{database}"))
    }

    fn link_message(&mut self, name: &str) -> Option<Vec<u8>> {
        self.netlink.request(Rtm::Getlink.into(), NlmF::empty(), &Link::named(name, [])).ok()?
    }
}

fn vrf_table(link: &[u8]) -> Option<u32> {
    let message: Ifinfomsg = parse(link)?;
    let attrs = message.rtattrs().get_attr_handle();
    let info = attrs.get_nested_attributes(Ifla::Linkinfo).ok()?;
    text(info.get_attribute(IflaInfo::Kind)?).filter(|kind| *kind == "vrf")?;
    info.get_nested_attributes(IflaInfo::Data).ok()?.get_attr_payload_as(IFLA_VRF_TABLE).ok()
}

/// Searches the file `database` and the files `database.d/*.conf`, which have lines such as `100 uplink`.
fn iproute2_number(database: &str, name: &str) -> Option<u32> {
    let files = DIRECTORIES.into_iter().flat_map(|directory| {
        let parts = PathBuf::from(format!("{directory}/{database}.d"));
        let names = file::list_dir(parts.clone()).into_iter().flatten();
        let parts = names.map(move |name| parts.join(name));
        let parts = parts.filter(|path| path.extension().is_some_and(|extension| extension == "conf"));
        [Path::new(directory).join(database)].into_iter().chain(parts)
    });
    files.into_iter().find_map(|path| {
        search(&path, |words| {
            if let [id, found, ..] = words { c_unsigned(id).filter(|_| *found == name) } else { None }
        })
    })
}

/// Searches the lines of /etc/protocols, such as `tcp 6 TCP`.
fn ip_protocol(name: &str) -> Option<u32> {
    search(Path::new("/etc/protocols"), |words| c_unsigned(words.get(1)?).filter(|_| words.contains(&name)))
}

fn search(path: &Path, find: impl Fn(&[&str]) -> Option<u32>) -> Option<u32> {
    let bytes = file::read(path).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let mut lines = text.lines().filter_map(|line| line.split('#').next());
    lines.find_map(|line| find(&line.split_ascii_whitespace().collect::<Vec<_>>()))
}

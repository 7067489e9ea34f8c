//! The JSON of `ipvsctl diff`, which uses the keys of the table's JSON.

use serde::Serialize;
use serde_json::json;

use super::document::{ServerDoc, ServiceDoc};
use crate::ipvs::plan::Op;
use crate::ipvs::table::ServiceKey;

/// Returns a value that serializes one change of a service or real server, or `None` for any other operation.
pub fn change_to_json(op: &Op) -> Option<impl Serialize + use<>> {
    let identity = |key: &ServiceKey| match key {
        ServiceKey::Addr { protocol, vip } => {
            json!({"protocol": protocol, "address": vip.addr, "port": vip.port})
        }
        ServiceKey::Mark { mark, family } => json!({"mark": mark, "family": family}),
    };
    let (action, mut service, server) = match op {
        Op::AddService(key, service) => ("add", json!(ServiceDoc::new(key, service)), None),
        Op::EditService(key, service) => ("edit", json!(ServiceDoc::new(key, service)), None),
        Op::DelService(key) => ("delete", identity(key), None),
        Op::AddServer(key, at, server) => ("add", identity(key), Some(json!(ServerDoc::new(*at, server)))),
        Op::EditServer(key, at, server) => ("edit", identity(key), Some(json!(ServerDoc::new(*at, server)))),
        Op::DelServer(key, at) => {
            ("delete", identity(key), Some(json!({"address": at.addr, "port": at.port})))
        }
        _ => return None,
    };
    service.as_object_mut()?.remove("servers");
    Some(json!({"action": action, "service": service, "server": server, "rule": op.to_string()}))
}

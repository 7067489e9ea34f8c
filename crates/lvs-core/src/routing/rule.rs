//! The syntax of `ip rule`.

use super::entry::{Entry, Id, Namespace, Value};
use super::route;
use super::uapi::{
    FIB_RULE_INVERT, FLOW, FR_ACT_GOTO, FR_ACT_NOP, FR_ACT_TO_TBL, PRIORITY, RT_TABLE_MAIN, TABLE, fra, rtn,
};
use super::words::{Result, Words};
use crate::addr::Family;
use crate::text::integer::c_unsigned;

pub(super) fn parse(rule: &mut Entry, words: &mut Words<'_>) -> Result<()> {
    rule.kind = FR_ACT_TO_TBL;
    while let Some(word) = words.next() {
        option(rule, word, words)?;
    }
    rule.family = words.family.unwrap_or(Family::Inet);
    if rule.kind == FR_ACT_TO_TBL && !rule.has(fra::L3MDEV) {
        rule.attributes.entry(TABLE).or_insert(Value::number(RT_TABLE_MAIN));
    }
    Ok(())
}

fn option(rule: &mut Entry, word: &str, words: &mut Words<'_>) -> Result<()> {
    let mut set = |kind, value| drop(rule.attributes.insert(kind, value));
    let ports = |[from, to]: [u16; 2]| Value::Bytes([from.to_ne_bytes(), to.to_ne_bytes()].concat());

    match word {
        "not" => rule.flags |= FIB_RULE_INVERT,
        "from" => rule.from = words.prefix()?,
        "to" => rule.to = words.prefix()?,
        "tos" | "dsfield" => rule.tos = words.id(Namespace::Tos)?,
        "proto" | "protocol" => rule.protocol = words.id(Namespace::Protocol)?,
        "preference" | "priority" | "order" | "pref" => set(PRIORITY, Value::number(words.number(u32::MAX)?)),
        "table" | "lookup" => match words.id(Namespace::Table)? {
            // The kernel would pick an unused table, and another one for every attempt.
            Id::Number(0) => return Err(words.error("never-accepted", "a rule cannot look up table 0")),
            table => set(TABLE, Value::U32(table)),
        },
        "l3mdev" => set(fra::L3MDEV, Value::U8(Id::Number(1))),
        "iif" | "dev" => set(fra::IIFNAME, Value::Interface(words.interface()?)),
        "oif" => set(fra::OIFNAME, Value::Interface(words.interface()?)),
        "fwmark" => {
            let (mark, mask) = words.value("MARK or MARK/MASK", fwmark)?;
            set(fra::FWMARK, Value::number(mark));
            set(fra::FWMASK, Value::number(mask));
        }
        "uidrange" => set(fra::UID_RANGE, Value::Bytes(words.range()?.map(u32::to_ne_bytes).concat())),
        "ipproto" | "ip_proto" => set(fra::IP_PROTO, Value::U8(words.id(Namespace::IpProtocol)?)),
        "sport" => set(fra::SPORT_RANGE, ports(words.range()?)),
        "dport" => set(fra::DPORT_RANGE, ports(words.range()?)),
        "dscp" => set(fra::DSCP, words.byte()?),
        "tun_id" | "tunnel-id" => set(fra::TUN_ID, words.tunnel_id()?),
        "realms" => set(FLOW, words.realms()?),
        "suppress_prefixlength" | "sup_pl" => {
            set(fra::SUPPRESS_PREFIXLEN, Value::number(words.number(u32::MAX)?));
        }
        "suppress_ifgroup" | "sup_group" => {
            set(fra::SUPPRESS_IFGROUP, Value::U32(words.id(Namespace::Group)?));
        }
        "goto" => {
            set(fra::GOTO, Value::number(words.number(u32::MAX)?));
            rule.kind = FR_ACT_GOTO;
        }
        "type" => rule.kind = words.value("an action such as blackhole", action)?,
        _ => {
            let unknown = || words.error("unknown-option", format!("'{word}' is not a rule option"));
            rule.kind = action(word).ok_or_else(unknown)?;
        }
    }
    Ok(())
}

fn action(word: &str) -> Option<u8> {
    let is_action = |kind: &u8| *kind == FR_ACT_TO_TBL || *kind >= rtn::BLACKHOLE;
    if word == "nop" { Some(FR_ACT_NOP) } else { route::kind(word).filter(is_action) }
}

/// Parses a mark and its mask. The kernel's default mask is full, except for the mark 0.
fn fwmark(word: &str) -> Option<(u32, u32)> {
    match word.split_once('/') {
        Some((mark, mask)) => Some((c_unsigned(mark)?, c_unsigned(mask)?)),
        None => c_unsigned(word).map(|mark| (mark, if mark == 0 { 0 } else { u32::MAX })),
    }
}

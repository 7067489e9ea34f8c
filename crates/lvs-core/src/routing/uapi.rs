//! Constants from the kernel's rtnetlink.h and fib_rules.h.

// Attributes that have the same number in routes (RTA_*) and rules (FRA_*).
pub(crate) const DST: u16 = 1;
pub(crate) const SRC: u16 = 2;
pub(crate) const PRIORITY: u16 = 6;
pub(crate) const FLOW: u16 = 11;
pub(crate) const TABLE: u16 = 15;

/// Route attributes.
pub(crate) mod rta {
    pub(crate) const OIF: u16 = 4;
    pub(crate) const GATEWAY: u16 = 5;
    pub(crate) const PREFSRC: u16 = 7;
    pub(crate) const METRICS: u16 = 8;
    pub(crate) const MULTIPATH: u16 = 9;
    pub(crate) const VIA: u16 = 18;
    pub(crate) const PREF: u16 = 20;
    pub(crate) const ENCAP_TYPE: u16 = 21;
    pub(crate) const ENCAP: u16 = 22;
    pub(crate) const EXPIRES: u16 = 23;
}

/// Route types.
pub(crate) mod rtn {
    pub(crate) const UNICAST: u8 = 1;
    pub(crate) const LOCAL: u8 = 2;
    pub(crate) const BROADCAST: u8 = 3;
    pub(crate) const ANYCAST: u8 = 4;
    pub(crate) const MULTICAST: u8 = 5;
    pub(crate) const BLACKHOLE: u8 = 6;
    pub(crate) const UNREACHABLE: u8 = 7;
    pub(crate) const PROHIBIT: u8 = 8;
    pub(crate) const THROW: u8 = 9;
}

/// Rule attributes.
pub(crate) mod fra {
    pub(crate) const IIFNAME: u16 = 3;
    pub(crate) const GOTO: u16 = 4;
    pub(crate) const FWMARK: u16 = 10;
    pub(crate) const TUN_ID: u16 = 12;
    pub(crate) const SUPPRESS_IFGROUP: u16 = 13;
    pub(crate) const SUPPRESS_PREFIXLEN: u16 = 14;
    pub(crate) const FWMASK: u16 = 16;
    pub(crate) const OIFNAME: u16 = 17;
    pub(crate) const L3MDEV: u16 = 19;
    pub(crate) const UID_RANGE: u16 = 20;
    pub(crate) const PROTOCOL: u16 = 21;
    pub(crate) const IP_PROTO: u16 = 22;
    pub(crate) const SPORT_RANGE: u16 = 23;
    pub(crate) const DPORT_RANGE: u16 = 24;
    pub(crate) const DSCP: u16 = 25;
}

// Rule actions. Those that reject a packet have the numbers of the route types.
pub(crate) const FR_ACT_TO_TBL: u8 = 1;
pub(crate) const FR_ACT_GOTO: u8 = 2;
pub(crate) const FR_ACT_NOP: u8 = 3;

pub(crate) const FIB_RULE_INVERT: u8 = 2;
pub(crate) const RTNH_F_ONLINK: u8 = 4;

pub(crate) const RT_TABLE_MAIN: u32 = 254;
pub(crate) const RT_TABLE_LOCAL: u32 = 255;
pub(crate) const RT_SCOPE_LINK: u32 = 253;
pub(crate) const RT_SCOPE_HOST: u32 = 254;

//! The codes of problems, with their order and their effect on clients.

use std::fmt;

use serde::{Deserialize, Serialize};

const UNSPECIFIC_EFFECT: &str = "some clients may fail";

/// Defines [`Code`] from a table, so that no code can lack an effect. A name is given only if it is not in kebab case.
macro_rules! codes {
    ($($($code:ident $(= $name:literal)?),+ => $effect:expr;)+) => {
        /// The stable name of a kind of problem. Within one severity, problems are listed in this order.
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[allow(missing_docs, reason = "lvs-doctor(8) explains the codes")]
        pub enum Code {
            $($($(#[serde(rename = $name)])? $code,)+)+
            /// A code of another program or release, which is only passed on.
            #[serde(untagged)]
            Other(String),
        }

        impl Code {
            /// Returns what a problem of this kind means for clients.
            pub fn effect(&self) -> &'static str {
                match self {
                    $($(Self::$code)|+ => $effect,)+
                    Self::Other(_) => UNSPECIFIC_EFFECT,
                }
            }
        }
    };
}

codes! {
    NoIpvs, EmptyTable => "no virtual service works";
    ConfigInvalid, NoInterface => "the next reload fails, and a restart leaves out the affected blocks";
    InvalidOptions => "the next start of the daemon fails, also at boot";
    DaemonStopped, DaemonUnresponsive
        => "this director neither fails over nor removes dead real servers reliably";
    RunFull => "a release or a drain is refused, and the VIP stays even if this director loses its real servers";
    SourceMissing, PeerOffInterface, PasswordMismatch, AdvertRejected, VrrpFirewall, AdvertNotSent,
    WrongInterface
        => "the directors can both become master";
    VridConflict => "a failover moves the wrong addresses, or none";
    VrrpFault, Released => "this director cannot take over";
    VipUnset, RouteUnset, StrictAccept, StrictNoAccept, MixedFamilies, BadAddress
        => "clients cannot reach the address";
    Leak, Announces, ArpIgnore, ArpAnnounce, VipOnNic, ProxyArp, ProxyEntry => "clients bypass the director";
    SplitBrain, TwoHolders, StaleVip => "clients alternate between two hosts, and their connections break";
    NoVip, VipNotMoved, NoHolder, VipOffNetwork, VipUnreachable => "no client reaches the VIP";
    NotifyFailed => "whatever the script should have moved or started is missing";
    Firewall, Dnat, ForwardFirewall = "forward_firewall", Forwarding, UplinkDown, IpvsOff, FamilyDiffers,
    NoRealServer, NoMarkRule, TableConflict, ServiceMissing, NoProtocol, NotAccepting
        => "no client of the service is served";
    ConnMax = "conn_max", NfConntrackMax = "nf_conntrack_max", Overloaded => "new connections are dropped";
    GcThresh3 = "gc_thresh3", NoRoute, NotConnected, PortDiffers, CheckPort, CheckProtocol, QuorumUnreachable
        => "healthy real servers get no clients";
    NoFallback, Circle, OwnTable, TwoServers => "some new connections fail";
    DeviceDown, ArpMute, VipMissing, VipLost, VipFiltered, NoTunnel, TunnelRpFilter, TunnelBroken, RpFilter,
    RipOnly, NoListener
        => "clients sent to that host fail";
    NatConntrack, NatGateway, NatRefused, GatewayDirector, NoGateway, AsymmetricRoute, Nat, VipMask,
    StaleRoute
        => "distant clients get no replies";
    NatLocalClient, NoReplies => "clients time out";
    IdleTimeout => "clients that reuse a connection get a reset";
    InsideClient => "programs on that host cannot use the VIP, but other clients may";
    ExpireNodestConn = "expire_nodest_conn", ExpireQuiescentTemplate = "expire_quiescent_template",
    ConnReuseMode = "conn_reuse_mode", UdpInhibit
        => "these clients get no replies";
    QuorumLost, NoUsableServer => "clients are refused, or get the sorry server";
    NoServer, NoService => "clients sent to this real server fail";
    ServerKept => "clients sent to this real server fail, unless its check is wrong";
    CertificateExpired => "clients that verify the certificate fail";
    SafeguardOff, Unchecked => "some faults cost more clients than they need to";
    FailOpen => "clients fail if one real server cannot carry the whole load";
    CheckWithoutService => "a real server that would fail this check keeps its clients";
    ServerDown, ServerSuspected => "the other real servers carry its load";
    Flapping, VrrpNetwork, MasterNopreempt, MasterPreemptDelay => "clients are interrupted at each failover";
    TrackerFailed, NoProgram => "the VIP may be on a director whose service does not work";
    ConfigChanged => "the next reload or restart changes the cluster's behaviour";
    IpvsadmService => "clients are not served, or reach old real servers, after that service restarts";
    NameNotResolved => "the next boot leaves these real servers out";
    ChangedByHand => "a reboot loses the change";
    SyncDown, SyncUnconfirmed, SyncDiffers => "open connections break if the master crashes";
    SyncFirewall => "open connections break at every failover, even a planned one";
    InvalidPackets = "invalid_packets", ConntrackInvalid
        => "closed connections stay open on the director and the real servers";
    Mtu, PathMtu = "path_mtu", ScheduleIcmp = "schedule_icmp" => "large responses hang for clients behind a small MTU";
    ConnTabBits = "conn_tab_bits", ConnLfactor = "conn_lfactor"
        => "every packet costs more CPU time, which limits throughput";
    InstanceDiffers, InstanceMissing, PeerMissing => "the VIP does not fail over cleanly";
    NextBoot, IfupAnnounces => "this real server fails, or attracts the VIP's clients, after its next boot";
    NoStandby, NatGatewayFixed => "the service stops if the master fails";
    ServiceDiffers, DrainDiffers, ChecksDiffer, DirectorsDiffer
        => "a failover changes which real servers clients reach";
    SavedTableDiffers => "the directors differ after a reboot";
    NoPrivileges, AdvertNat, IncludeMissing, MissingBrace, ExtraBrace, MissingQuote, OddCharacter,
    UnknownKeyword, MisplacedKeyword, MissingBlock, UnexpectedBrace, NoUnicastPeer, UnknownScheduler,
    ShellSyntax, UnquotedCommand, UnknownName, UntrackedScript, WeightInGroup, UnknownOption, WrittenTwice,
    BadNumber, OutOfRange, WeightNoFailover, NopreemptDiffers, Redirected, ArpRules, VipStranger, VipOnly,
    SloppyTcp = "sloppy_tcp", Drained, UnsavedChanges, ZeroWeight, Failover, Replica, Persistence, NotChecked, NotTested,
    NoMulticast, NotEnabled, KeepalivedEnabled, OptionsChanged, AuthHmac, OldKernel
        => UNSPECIFIC_EFFECT;
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

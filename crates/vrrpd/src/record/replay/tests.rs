use std::time::Duration;

use super::*;
use crate::protocol::event::State;
use crate::protocol::packet::{Auth, Version};

/// A recording of a real backup whose master is killed, returns and takes over again. It includes invalid packets.
const FAILOVER: &str = include_str!("../../../tests/failover.jsonl");

fn at(millis: u64) -> Time {
    Time::ZERO + Duration::from_millis(millis)
}

fn advert_filter() -> AdvertFilter {
    AdvertFilter {
        version: Version::V2,
        advert_interval: Duration::from_secs(1),
        auth: Auth::None,
        vips: vec![[192, 168, 15, 111].into()],
        peers: Vec::new(),
        check_source: false,
        old_checksum_group: None,
    }
}

fn packet(priority: u8) -> RecordedPacket {
    let header = IpHeader { src: [192, 168, 15, 101].into(), dst: [224, 0, 0, 18].into(), ttl: 255 };
    let vips = advert_filter().vips;
    let packet = Packet {
        version: Version::V2,
        vrid: 51,
        priority,
        interval: Duration::from_secs(1),
        auth: Auth::None,
        pseudo_header: false,
        vips: &vips[..],
    };
    let mut bytes = Vec::new();
    packet.emit(header.src, header.dst, &mut bytes);
    let validated = Packet::parse(&bytes, header.src, header.dst)
        .map_err(Reject::from)
        .and_then(|p| advert_filter().check(&p, header, None));
    RecordedPacket::new(&bytes, header, None, validated)
}

/// Builds the recording of a backup that receives one advertisement and then becomes master.
fn record() -> Vec<Entry> {
    let mut router = Router::new(Params::default());
    let mut lines = vec![Event::New { params: Params::default(), advert_filter: advert_filter() }];
    let mut times = vec![at(0)];
    let mut handle = |at: Time, input: Input, lines: &mut Vec<Event>| {
        let mut actions = Vec::new();
        router.handle(input.clone(), at, &mut actions);
        lines.push(Event::Handled { input, actions });
        times.push(at);
    };
    handle(at(0), Input::Start, &mut lines);
    let advert = Advert { src: [192, 168, 15, 101].into(), priority: 150, interval: Duration::from_secs(1) };
    handle(at(500), Input::Advert(advert), &mut lines);
    handle(at(4110), Input::Tick, &mut lines);
    lines.insert(2, Event::Packet(packet(150)));
    times.insert(2, at(500));
    let entry = |(at, event)| Entry { at, router: "VI_1@ens192/51/Inet".to_owned(), event };
    times.into_iter().zip(lines).map(entry).collect()
}

fn text(lines: &[Entry]) -> String {
    lines.iter().map(|e| serde_json::to_string(e).unwrap() + "\n").collect()
}

#[test]
fn recording_replays() {
    let lines = record();
    let master = Action::Enter {
        from: State::Backup,
        to: State::Master,
        cause: crate::protocol::transition_reason::Cause::MasterLost {
            master: [192, 168, 15, 101].into(),
            silent: Duration::from_millis(3610),
        },
    };
    let Event::Handled { actions, .. } = &lines[4].event else { panic!("{lines:?}") };
    assert!(actions.contains(&master), "{actions:?}");
    assert_eq!(replay(&text(&lines)).unwrap(), Replayed { routers: 1, packets: 1, inputs: 3, changes: 2 });
}

#[test]
fn mismatch_is_reported_with_its_line() {
    let mut lines = record();
    lines[4].at = at(4000);
    assert!(replay(&text(&lines)).unwrap_err().to_string().starts_with("line 5: Tick produced ["));
    let mut lines = record();
    lines[2].event = Event::Packet(RecordedPacket { ttl: 254, ..packet(150) });
    let error = replay(&text(&lines)).unwrap_err().to_string();
    assert!(error.contains("line 3: the packet's rejection reason was None, now Some(\"TTL 254"), "{error}");
    let mut lines = record();
    lines.remove(3);
    let error = replay(&text(&lines)).unwrap_err().to_string();
    assert!(error.starts_with("line 4: after Advert"), "{error}");
    let mut lines = record();
    lines.remove(0);
    assert_eq!(
        replay(&text(&lines)).unwrap_err().to_string(),
        "line 1: there is no router VI_1@ens192/51/Inet"
    );
    assert!(replay("{}\n").unwrap_err().to_string().starts_with("line 1: missing field"));
}

/// Set `VRRPD_RECORD=FILE` to replay another recording.
#[test]
fn recorded_failover_replays() {
    let custom = std::env::var_os("VRRPD_RECORD").map(|path| std::fs::read_to_string(path).unwrap());
    let done = replay(custom.as_deref().unwrap_or(FAILOVER)).unwrap();
    if custom.is_none() {
        assert_eq!(done.routers, 1);
        let refused = FAILOVER.lines().filter(|l| l.contains("\"refused\"")).count();
        assert!(refused >= 1 && done.packets > refused, "{done:?}");
        let became_master = FAILOVER.matches(r#""to":"master","cause":{"master_lost""#).count();
        assert!(became_master >= 1 && done.changes >= 4, "{done:?}");
    }
}

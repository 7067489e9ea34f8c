use lvs_core::addr::Family;
use lvs_core::ipvs::connection::parse;
use lvs_core::ipvs::table::{Server, Service, ServiceEntry};

use super::*;

fn table(key: ServiceKey, server: &str, forward: Forward) -> Table {
    let mut entry = ServiceEntry::new(Service::new("rr", key.family()));
    entry.servers.insert(server.parse().unwrap(), Server::new(forward, 1));
    Table { services: [(key, entry)].into() }
}

fn web(forward: Forward) -> Servers {
    let vip: Endpoint = "10.0.0.200:80".parse().unwrap();
    Servers::new(&table(ServiceKey::tcp(vip.addr, vip.port), "10.0.0.11:80", forward))
}

fn messages(id: u8, records: impl IntoIterator<Item = Vec<u8>>) -> Vec<Vec<u8>> {
    let mut packer = Packer::new(id);
    let mut all: Vec<_> = records.into_iter().filter_map(|r| packer.push(&r)).collect();
    all.extend(packer.finish());
    all
}

#[test]
fn record_matches_kernel_format() {
    let c = parse("TCP 0A000001 E5F2 0A0000C8 0050 0A00000B 0050 ESTABLISHED     899").unwrap();
    let record = record(&c, &web(Forward::Route)).unwrap();
    let want = "00060024 00000003 0001 e5f2 0050 0050 00000000 00000383 0a000001 0a0000c8 0a00000b";
    assert_eq!(hex::encode(&record), want.replace(' ', ""));
    let message = messages(51, [record.clone(), record]);
    assert_eq!(message.len(), 1);
    assert_eq!(hex::encode(&message[0][..8]), "0033005002010000");
}

#[test]
fn closing_is_inactive_and_handshake_is_active() {
    for (state, flags_and_number) in
        [("SYN_RECV", "000000000003"), ("FIN_WAIT", "000001000004"), ("LAST_ACK", "000001000008")]
    {
        let line = format!("TCP 0A000001 E5F2 0A0000C8 0050 0A00000B 0050 {state}  59");
        let record = record(&parse(&line).unwrap(), &web(Forward::Masq)).unwrap();
        assert_eq!(hex::encode(&record[4..10]), flags_and_number, "{state}");
    }
}

#[test]
fn udp_flow_is_sent_as_active_first() {
    let vip: Endpoint = "10.0.0.200:53".parse().unwrap();
    let key = ServiceKey::Addr { protocol: Protocol::Udp, vip };
    let servers = Servers::new(&table(key, "10.0.0.11:53", Forward::Route));
    let flags = |line: &str| {
        let encoded = records(&parse(line).unwrap(), &servers);
        encoded.map(|record| hex::encode(&record[FLAGS])).collect::<Vec<_>>()
    };
    assert_eq!(flags("UDP 0A000001 E5F2 0A0000C8 0035 0A00000B 0035 UDP 299"), ["00000003", "00000103"]);
    assert_eq!(flags("UDP 0A000001 0000 0A0000C8 0035 0A00000B 0035 UDP 299"), ["00001003"]);
    assert_eq!(flags("UDP 0A000001 E5F2 0A0000C8 0035 0A00000C 0035 UDP 299"), [""; 0]);
}

#[test]
fn template_has_full_persistence_time() {
    let vip: Endpoint = "10.0.0.200:80".parse().unwrap();
    let mut table = table(ServiceKey::tcp(vip.addr, vip.port), "10.0.0.11:80", Forward::Route);
    table.services.values_mut().for_each(|entry| entry.service.persistence = Some(300));
    let servers = Servers::new(&table);
    let lifetime = |line: &str| {
        let encoded = record(&parse(line).unwrap(), &servers).unwrap();
        u32::from_be_bytes(encoded[20..24].try_into().unwrap())
    };
    assert_eq!(lifetime("TCP 0A000001 0000 0A0000C8 0050 0A00000B 0050 NONE 7"), 300);
    assert_eq!(lifetime("TCP 0A000001 E5F2 0A0000C8 0050 0A00000B 0050 FIN_WAIT 7"), 7);
}

#[test]
fn ftp_data_connections_are_synchronized() {
    let vip: Endpoint = "10.0.0.200:21".parse().unwrap();
    let mut table = table(ServiceKey::tcp(vip.addr, vip.port), "10.0.0.11:21", Forward::Route);
    let data = parse("TCP 0A000001 E5F2 0A0000C8 9C41 0A00000B 9C41 ESTABLISHED 899").unwrap();
    assert!(record(&data, &Servers::new(&table)).is_none(), "data connections need persistence");
    table.services.values_mut().for_each(|entry| entry.service.persistence = Some(300));
    assert!(record(&Connection { protocol: "UDP", ..data.clone() }, &Servers::new(&table)).is_none());
    // A firewall mark service with the same server on another port must not match.
    let mark = ServiceKey::Mark { mark: 7, family: Family::Inet };
    table.services.extend(self::table(mark, "10.0.0.11:8080", Forward::Route).services);
    let servers = Servers::new(&table);
    assert_eq!(record(&data, &servers).unwrap()[16..20], FTP_MARK.to_be_bytes());
    let template = parse("TCP 0A000001 0000 0A0000C8 0000 0A00000B 0000 NONE 7").unwrap();
    assert!(record(&template, &servers).is_some());
}

#[test]
fn fwmark_templates_and_connections_are_synchronized() {
    let key = ServiceKey::Mark { mark: 7, family: Family::Inet };
    let servers = Servers::new(&table(key, "10.0.0.11:0", Forward::Route));
    let template = parse("IP  0A000001 0000 00000007 0000 0A00000B 0000 NONE        300").unwrap();
    let encoded = record(&template, &servers).unwrap();
    assert_eq!(
        hex::encode(&encoded[..24]),
        "0000002400001003000000000000000000000007".to_owned() + "0000012c"
    );
    let connection = parse("TCP 0A000001 E5F2 0A0000C8 0050 0A00000B 0050 ESTABLISHED 899").unwrap();
    assert_eq!(hex::encode(&record(&connection, &servers).unwrap()[16..20]), "00000007");
}

#[test]
fn fwmark_template_uses_server_port() {
    let key = ServiceKey::Mark { mark: 7, family: Family::Inet };
    let servers = Servers::new(&table(key, "10.0.0.11:8080", Forward::Masq));
    let ports = |line: &str| hex::encode(&record(&parse(line).unwrap(), &servers).unwrap()[10..16]);
    assert_eq!(ports("IP  0A000001 0000 00000007 0000 0A00000B 0000 NONE 300"), "000000001f90");
    // A template that this director itself received by synchronization.
    assert_eq!(ports("IP  0A000001 0000 00000007 0000 0A00000B 1F90 NONE 300"), "000000001f90");
    assert_eq!(ports("TCP 0A000001 E5F2 0A0000C8 0050 0A00000B 0050 ESTABLISHED 899"), "e5f200500050");
    let other = parse("IP  0A000001 0000 00000008 0000 0A00000B 0000 NONE 300").unwrap();
    assert!(record(&other, &servers).is_none());
}

#[test]
fn invalidated_templates_are_omitted() {
    let key = ServiceKey::Mark { mark: 7, family: Family::Inet };
    let servers = Servers::new(&table(key, "10.0.0.11:0", Forward::Route));
    let is_sent = |line: &str| record(&parse(line).unwrap(), &servers).is_some();
    assert!(!is_sent("IP  0A000001 0000 00000007 FFFF 0A00000B FFFF ASSURED 300"), "Linux 6.1");
    assert!(!is_sent("IP  0A000001 0000 00000007 0000 0A00000B FFFF ASSURED 300"), "Linux 7.2");
    assert!(is_sent("TCP 0A000001 E5F2 0A0000C8 FFFF 0A00000B FFFF ESTABLISHED 899"), "a connection");
}

#[test]
fn template_keeps_its_mark() {
    let mut both = table(ServiceKey::Mark { mark: 7, family: Family::Inet }, "10.0.0.11:0", Forward::Route);
    both.services.extend(
        table(ServiceKey::Mark { mark: 8, family: Family::Inet }, "10.0.0.11:0", Forward::Route).services,
    );
    let servers = Servers::new(&both);
    for mark in [7_u32, 8] {
        let line = format!("IP  0A000001 0000 {mark:08X} 0000 0A00000B 0000 NONE 300");
        let encoded = record(&parse(&line).unwrap(), &servers).unwrap();
        assert_eq!(encoded[16..20], mark.to_be_bytes());
    }
}

#[test]
fn unusable_connections_are_omitted() {
    let encode = |line: &str, forward| record(&parse(line).unwrap(), &web(forward));
    let line = "TCP 0A000001 E5F2 0A0000C8 0050 0A00000B 0050 ESTABLISHED 899";
    assert!(encode(line, Forward::Local).is_none());
    assert!(encode(&line.replace("0A00000B", "0A00000C"), Forward::Route).is_none());
    assert!(encode(&line.replace("ESTABLISHED", "TIME_WAIT"), Forward::Route).is_none());
    assert!(encode(&line.replace("TCP", "SCTP"), Forward::Route).is_none());
    assert!(encode(&format!("{line} sip call-1"), Forward::Route).is_none());

    let key = ServiceKey::tcp("10.0.0.200".parse::<IpAddr>().unwrap(), 80);
    let tunnel = Forward::Tunnel(lvs_core::ipvs::table::Tunnel::Ipip);
    let mixed = Servers::new(&table(key, "[2001:db8::3]:80", tunnel));
    let line = "TCP 0A000001 E5F2 0A0000C8 0050 2001:0db8:0000:0000:0000:0000:0000:0003 0050 ESTABLISHED 899";
    assert!(
        record(&parse(line).unwrap(), &mixed).is_none(),
        "a mixed-family record would corrupt the message"
    );
}

#[test]
fn messages_respect_size_limit() {
    let key = ServiceKey::tcp("2001:db8::1".parse::<IpAddr>().unwrap(), 80);
    let servers = Servers::new(&table(key, "[2001:db8::3]:80", Forward::Route));
    let line = "TCP 2001:0db8:0000:0000:0000:0000:0000:0002 8C9E 2001:0db8:0000:0000:0000:0000:0000:0001 0050 \
                2001:0db8:0000:0000:0000:0000:0000:0003 0050 FIN_WAIT 58";
    let record = record(&parse(line).unwrap(), &servers).unwrap();
    assert_eq!((record.len(), hex::encode(&record[..4])), (72, "01060048".to_owned()));
    let all = messages(1, std::iter::repeat_n(record.clone(), 1000));
    assert!(all.iter().all(|m| m.len() <= MAX_MESSAGE_BYTES));
    assert_eq!(all.iter().map(|m| usize::from(m[4])).sum::<usize>(), 1000);
    let mut packer = Packer::with_max_bytes(1, 500);
    let small: Vec<_> = (0..20).filter_map(|_| packer.push(&record)).collect();
    assert!(small.len() == 3 && small.iter().all(|m| m.len() <= 500), "{small:?}");
}

#[test]
fn notice_round_trips_and_other_messages_are_ignored() {
    let vips: Vec<IpAddr> = (0..200).map(|n| IpAddr::from([10, 0, 0, n])).collect();
    let all = [&["2001:db8::1".parse().unwrap()], &vips[..], &["2001:db8::2".parse().unwrap()]].concat();
    for notice in [Notice::Telling, Notice::GivenUp] {
        let encoded = notice.messages(7, all.clone());
        assert_eq!((encoded.len(), Notice::read(&encoded[0])), (1, Some((notice, all.clone()))));
        let long = notice.messages(7, vec!["2001:db8::3".parse().unwrap(); 200]);
        assert!(long.len() == 3 && long.iter().all(|m| m.len() <= MAX_MESSAGE_BYTES && m[4] == 0));
        assert!(
            (0..20).all(|length| Notice::read(&encoded[0][..length]).is_none_or(|(_, vips)| vips.is_empty()))
        );
    }
    let c = parse("TCP 0A000001 E5F2 0A0000C8 0050 0A00000B 0050 ESTABLISHED     899").unwrap();
    assert_eq!(Notice::read(&messages(7, record(&c, &web(Forward::Route)))[0]), None);
}

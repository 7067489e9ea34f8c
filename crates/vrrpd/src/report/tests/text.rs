//! Tests of the plain text status.

use super::*;

#[test]
fn plain_text_layout_is_stable() {
    let text = status_text::render(&report(&after_a_takeover()));
    let wanted = "\
VI_1: MASTER for 1m 40s
  VRID 51 on ens192, version 2, every 1 s
  priority   100
  addresses  192.168.15.111/32
  peer       192.168.15.100, priority 150, last seen 1m 44s ago, 1 packet
  packets    sent 0, received 1, rejected: password 1
    1m 40s ago  BACKUP -> MASTER: no advertisement from 192.168.15.100 for 3.61 s
";
    assert_eq!(text, wanted);
}

#[test]
fn checksum_mismatch_is_shown_with_advice() {
    let mut i = after_a_takeover();
    let advert = Advert { src: [10, 0, 0, 2].into(), priority: 1, interval: Duration::from_secs(1) };
    assert!(i.stats.count_advert(advert, true, at(3700)));
    assert!(!i.stats.count_advert(advert, true, at(3701)), "logged only once");
    let line = "last seen 3.00s ago, 2 packets, with another checksum: write v3_checksum_as_v2\n";
    assert!(status_text::render(&report(&i)).contains(line), "{:?}", report(&i));
}

#[test]
fn addresses_that_are_not_set_are_shown_and_counted() {
    let mut i = after_a_takeover();
    let vip = i.spec.vips[0].clone();
    i.unset_vips.push((vip, "there is no interface ens192".to_owned()));
    let report = report(&i);
    let line = "  not set    192.168.15.111/32 on ens192: there is no interface ens192\n";
    assert!(status_text::render(&report).contains(line), "{report:?}");
    let text = metrics::render(&report);
    let sample = "vrrpd_addresses_unset{instance=\"VI_1\",interface=\"ens192\",vrid=\"51\"} 1\n";
    assert!(text.contains(sample), "{text}");
}

#[test]
fn ages_have_two_units() {
    for (seconds, text) in
        [(0.412, "0.41s"), (42.0, "42s"), (725.0, "12m 5s"), (11_520.0, "3h 12m"), (273_600.0, "3d 4h")]
    {
        assert_eq!(status_text::age(seconds), text);
    }
}

#[test]
fn the_summary_counts_states() {
    assert_eq!(summary(["MASTER", "BACKUP", "MASTER"].into_iter()), "3 instances: 1 BACKUP, 2 MASTER");
    assert_eq!(summary(["INIT"].into_iter()), "1 instance: 1 INIT");
}

//! Finds the VRRP masters among the hosts that answer for a VIP.

use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::{Family, Mac};
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::ParsedFrame;

use super::advert_listener::{Advert, AdvertListener};
use super::packet_socket::PacketSocket;
use super::survey::Survey;

/// Time to wait for the MAC addresses of an advertisement's sender.
const RESOLVE_TIMEOUT: Duration = Duration::from_millis(300);

/// Records the masters in `survey` while `is_in_doubt` returns true, until the listener expires.
pub(super) fn identify(
    listener: &mut AdvertListener<'_>,
    wire: &mut PacketSocket,
    survey: &mut Survey,
    is_in_doubt: fn(&Survey) -> bool,
) -> Result<()> {
    while is_in_doubt(survey) {
        let mut adverts = listener.receive()?;
        adverts.retain(|advert| survey.adverts.iter().all(|(_, known)| known != advert));
        for advert in &adverts {
            record_without_query(survey, *advert);
        }
        if !adverts.is_empty() && is_in_doubt(survey) {
            resolve_senders(wire, survey, &adverts)?;
        }

        if listener.has_expired() {
            break;
        }
    }
    Ok(())
}

/// Records that `mac` belongs to the sender of `advert`, if it answered for the VIP.
fn record(survey: &mut Survey, mac: Mac, advert: Advert) {
    // An address owner advertises from the VIP, for which every responder answers.
    let is_second_owner =
        advert.sender == survey.vip && survey.adverts.iter().any(|(_, known)| *known == advert);
    if survey.answers.contains(&mac) && !survey.masters.contains(&mac) && !is_second_owner {
        survey.masters.push(mac);
        survey.adverts.push((mac, advert));
    }
}

/// Matches the responders to which the sender's address may not resolve.
fn record_without_query(survey: &mut Survey, advert: Advert) {
    record(survey, Mac::virtual_router(Family::of(advert.sender), advert.vrid), advert);

    // With arp_ignore, a master does not answer here for its address on a heartbeat link. It does answer for
    // the VIP, so it must be a sole responder.
    if let [only] = survey.answers[..] {
        if advert.is_from_heartbeat_link {
            record(survey, only, advert);
        }
    }
}

/// Matches responders by resolving the senders. Linux answers on each interface that receives the request.
fn resolve_senders(wire: &mut PacketSocket, survey: &mut Survey, adverts: &[Advert]) -> Result<()> {
    for advert in adverts {
        wire.query(advert.sender)?;
    }

    wire.listen(clock::now() + RESOLVE_TIMEOUT, |_, packet| {
        let ParsedFrame::Claim { addr, mac, answer: true } = packet else { return Ok(false) };
        if let Some(advert) = adverts.iter().find(|advert| advert.sender == addr) {
            record(survey, mac, *advert);
        }
        Ok(!survey.has_unknown_responder())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::findings::tests::{mac, survey};

    fn masters(answers: &[Mac], is_from_heartbeat_link: bool) -> Vec<Mac> {
        let mut survey = Survey { answers: answers.to_vec(), ..survey() };
        let advert = Advert { sender: [192, 168, 15, 101].into(), vrid: 51, is_from_heartbeat_link };
        record_without_query(&mut survey, advert);
        survey.masters
    }

    #[test]
    fn virtual_mac_must_match_vrid_and_family() {
        let answers =
            [Mac([0, 0, 0x5e, 0, 1, 51]), Mac([0, 0, 0x5e, 0, 2, 51]), Mac([0, 0, 0x5e, 0, 1, 52]), mac(51)];
        assert_eq!(masters(&answers, false), [answers[0]]);
    }

    #[test]
    fn heartbeat_link_identifies_only_a_sole_responder() {
        assert_eq!(masters(&[mac(102)], true), [mac(102)]);
        assert_eq!(masters(&[mac(102)], false), []);
        assert_eq!(masters(&[mac(102), mac(103)], true), []);
    }
}

//! Helpers for the tests of HTTP requests and responses.

mod parse_response;
mod regex;
mod request;
mod validate_response;

use lvs_core::addr::Endpoint;
use lvs_core::conf::At;
use lvs_core::conf::model::{Http, HttpVersion, Status, Url};
use lvs_core::sys::socket::tcp::Dial;
use md5::{Digest, Md5};

use super::*;

fn url(change: impl FnOnce(&mut Url)) -> Url {
    let mut url = Url {
        path: At::assumed("/health".to_owned()),
        digest: None,
        status: Vec::new(),
        virtualhost: None,
        regex: None,
        regex_no_match: At::assumed(false),
        regex_options: Vec::new(),
        regex_min_offset: At::assumed(0),
        regex_max_offset: None,
    };
    change(&mut url);
    url
}

fn page(change: impl FnOnce(&mut Url)) -> Page {
    let mut http = Http::new(Some(At::assumed("www.example".to_owned())));
    http.version = At::assumed(HttpVersion::V1_1);
    Page::new(&Dial::to(Endpoint::new(std::net::Ipv4Addr::LOCALHOST, 80)), &http, &url(change))
}

/// Parses the bytes that have arrived. Returns `None` if more are needed.
fn parse(bytes: &[u8], ended: bool) -> Result<Option<Response>, HttpError> {
    let mut response = Response::new(true);
    response.push(bytes, ended)?;
    Ok(response.is_complete().then_some(response))
}

fn validated(page: &Page, raw_response: &str) -> Result<(), String> {
    let response = parse(raw_response.as_bytes(), true).unwrap().unwrap();
    let accepted = page.pattern.as_ref().map_or(Ok(None), |pattern| pattern.accepts(&response));
    page.validate(&response, &accepted).map_err(|e| e.to_string())
}

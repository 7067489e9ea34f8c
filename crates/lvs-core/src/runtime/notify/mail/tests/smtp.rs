use crate::runtime::notify::mail::*;

#[test]
fn parses_local_named_and_plain_addresses() {
    let read = |address: &str| mailbox(address, "director").map(|m| m.to_string());
    assert_eq!(read("root").as_deref(), Some("root@director"));
    for address in ["root@localhost", "Keep Alive <ka@example.org>"] {
        assert_eq!(read(address).as_deref(), Some(address));
    }
    assert_eq!(read("a b@c@d"), None);
}

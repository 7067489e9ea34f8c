use crate::once::*;

#[test]
fn unusable_source_error_names_the_option() {
    let device = Source { device: Some("nope".to_owned()), ..Source::default() };
    let why = source_error(&device).unwrap();
    assert!(why.starts_with("--dev nope: cannot send on this interface: No such device"), "{why}");
    let foreign = Source { addr: Some(Ipv4Addr::new(192, 0, 2, 1).into()), ..Source::default() };
    assert_eq!(source_error(&foreign).unwrap(), "--bind 192.0.2.1: this host does not have the address");
    assert_eq!(source_error(&Source::default()), None);
}

#[test]
fn list_rejects_bad_lines_and_empty_input() {
    let good = listed("# web\n10.0.0.1:80\n\n web2:443 \n".as_bytes());
    let names: Vec<_> = good.unwrap().into_iter().map(|target| target.text).collect();
    assert_eq!(names, ["10.0.0.1:80", "web2:443"]);
    let bad = listed("10.0.0.1:80\n\n10.0.0.2\n".as_bytes()).unwrap_err().to_string();
    assert!(bad.starts_with("line 3: '10.0.0.2' is not HOST:PORT"), "{bad}");
    assert!(listed("# none\n".as_bytes()).unwrap_err().to_string().starts_with("no target"));
}

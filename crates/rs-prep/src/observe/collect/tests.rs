use super::*;

#[test]
fn finds_own_listening_socket() {
    let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = socket.local_addr().unwrap().port();
    assert!(
        observe(&mut Kernel::open().unwrap(), &HostState::default(), &Expected::default())
            .listeners
            .contains(&(Protocol::Tcp, Endpoint::new([127, 0, 0, 1], port)))
    );
}

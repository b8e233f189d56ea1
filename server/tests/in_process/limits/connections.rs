//! Connections that have not logged in, or have sent nothing.

use super::*;

#[test]
fn a_login_may_fill_the_largest_frame_and_no_more() {
    let login = |password_bytes| {
        let token = format!("\0a\0{}", "x".repeat(password_bytes));
        SaslAuthenticateRequest::default().with_auth_bytes(token.into())
    };
    let frame_bytes = client::encode(&login(1000), 1, 0).len();
    let jaas = format!(
        r#"{} required user_a="{}";"#,
        highwater_security::sasl::Mechanism::Plain.login_module(),
        "x".repeat(1000)
    );
    let node = node_with(&[
        (
            "listeners",
            "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0",
        ),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("listener.name.sasl_plaintext.plain.sasl.jaas.config", &jaas),
        ("sasl.server.max.receive.size", &frame_bytes.to_string()),
    ]);
    let [mut honest, mut abusive] = [node.connect(), node.connect()];
    for client in [&mut honest, &mut abusive] {
        let handshake = SaslHandshakeRequest::default().with_mechanism(text("PLAIN"));
        assert_eq!(client.call(&handshake, 1).error_code, 0);
    }
    assert_eq!(honest.call(&login(1000), 1).error_code, 0);
    abusive.send(&login(1001), 1);
    assert!(abusive.is_closed());
    assert_eq!(node.refused(CloseReason::InvalidFrameLength), 1);
}

/// The limit on descriptors is the process's, so the test runs again in a process of its own.
#[test]
fn strangers_may_have_a_quarter_of_the_descriptors() {
    use rustix::process::{Resource, Rlimit, setrlimit};
    use std::sync::atomic::Ordering::Relaxed;

    if !crate::child::is_alone_in_its_process() {
        return;
    }
    let limit = Rlimit {
        current: Some(400),
        maximum: Some(400),
    };
    setrlimit(Resource::Nofile, limit).unwrap();
    let node = node_with(&[]);
    let connections = &node.broker().network_metrics.connections;
    let mut strangers = Vec::from_iter((1..=100).map(|count| {
        let stranger = node.connect();
        until("the stranger is accepted", || {
            connections.load(Relaxed) == count
        });
        stranger
    }));
    assert_eq!(node.refused(CloseReason::MadeRoom), 0);

    let versions = ApiVersionsRequest::default();
    assert_eq!(node.connect().call(&versions, 0).error_code, 0);
    assert!(strangers.remove(0).is_closed());
    for stranger in &mut strangers {
        assert_eq!(stranger.call(&versions, 0).error_code, 0);
    }
    assert_eq!(node.refused(CloseReason::MadeRoom), 1);
}

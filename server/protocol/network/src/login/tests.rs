use highwater_host::clock;
use highwater_security::sasl::{Mechanism, NoCredentials, ServerMechanism};
use kafka_protocol::messages::{
    ApiVersionsRequest, MetadataRequest, MetadataResponse, RequestHeader, ResponseHeader,
    SaslAuthenticateResponse,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request};
use proptest::prelude::*;

use super::*;
use crate::security::OfferedMechanism;

struct Client {
    login: Login,
    now: Now,
}

fn frame<R: Request>(request: &R, version: i16) -> Bytes {
    let mut frame = Vec::new();
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version);
    header
        .encode(&mut frame, R::header_version(version))
        .unwrap();
    request.encode(&mut frame, version).unwrap();
    frame.into()
}

fn handshake(mechanism: &'static str, version: i16) -> Bytes {
    let request = SaslHandshakeRequest::default().with_mechanism(mechanism.into());
    frame(&request, version)
}

fn plain(user: &str, password: &str) -> Bytes {
    let token = format!("\0{user}\0{password}");
    frame(
        &SaslAuthenticateRequest::default().with_auth_bytes(token.into()),
        2,
    )
}

fn metadata() -> Bytes {
    frame(&MetadataRequest::default(), 12)
}

fn response<R: Decodable + HeaderVersion>(body: &ResponseBody, version: i16) -> R {
    let mut bytes = Bytes::from(body.to_vec()).slice(4..);
    ResponseHeader::decode(&mut bytes, R::header_version(version)).unwrap();
    R::decode(&mut bytes, version).unwrap()
}

impl Client {
    fn new(max_lifetime_ms: Option<i64>) -> Self {
        let offer = |mechanism: Mechanism| {
            let jaas = format!(
                r#"{} required user_a="1" user_b="2";"#,
                mechanism.login_module()
            );
            let settings = [("sasl.jaas.config".to_owned(), jaas)].into();
            OfferedMechanism {
                server: ServerMechanism::new(mechanism, &settings, None).unwrap(),
                max_lifetime_ms,
            }
        };
        let sasl = ListenerSasl {
            mechanisms: vec![offer(Mechanism::Plain), offer(Mechanism::ScramSha256)],
            credentials: Arc::new(NoCredentials),
            max_frame_bytes: 1024,
        };
        let instant = clock::now();
        Client {
            login: Login::new(Arc::new(sasl)),
            now: Now { instant, ms: 0 },
        }
    }

    fn send(&mut self, frame: Bytes) -> Verdict {
        self.login.on_frame(frame, self.now)
    }

    fn wait(&mut self, ms: u64) {
        self.now.instant += Duration::from_millis(ms);
    }

    fn log_in(&mut self, user: &str, password: &str) -> SaslAuthenticateResponse {
        assert!(matches!(
            self.send(handshake("PLAIN", 1)),
            Verdict::Answer(..)
        ));
        match self.send(plain(user, password)) {
            Verdict::Done(body, session) => {
                assert_eq!(session.user(), user);
                response(&body, 2)
            }
            Verdict::Failed(failure) => response(&failure.response.unwrap(), 2),
            _ => panic!("no end of the login"),
        }
    }
}

#[test]
fn nothing_is_served_before_the_login_and_everything_after() {
    let refused = Client::new(None).send(metadata());
    assert!(matches!(
        refused,
        Verdict::Close(CloseReason::NotLoggedIn, _)
    ));
    let mut client = Client::new(None);
    client.send(handshake("PLAIN", 1));
    assert!(matches!(client.send(metadata()), Verdict::Failed(_)));

    let mut client = Client::new(None);
    assert_eq!(client.log_in("a", "1").error_code, 0);
    assert!(client.login.is_final());
    assert!(matches!(
        client.send(handshake("PLAIN", 1)),
        Verdict::Serve(_)
    ));
}

#[test]
fn a_wrong_password_and_a_wrong_mechanism_are_answered() {
    let answer = Client::new(None).log_in("a", "2");
    assert_eq!(
        answer.error_code,
        ResponseError::SaslAuthenticationFailed.code()
    );
    let Verdict::Failed(failure) = Client::new(None).send(handshake("GSSAPI", 1)) else {
        panic!("not refused");
    };
    let answer: SaslHandshakeResponse = response(&failure.response.unwrap(), 1);
    assert_eq!(
        answer.error_code,
        ResponseError::UnsupportedSaslMechanism.code()
    );
    let expected = ["PLAIN", "SCRAM-SHA-256"].map(StrBytes::from_static_str);
    assert_eq!(answer.mechanisms, expected);
}

#[test]
fn after_a_handshake_of_version_0_tokens_are_bare() {
    let mut client = Client::new(None);
    client.send(handshake("PLAIN", 0));
    let Verdict::Done(body, _) = client.send("\0a\x001".into()) else {
        panic!("not logged in");
    };
    assert_eq!(body.into_pieces().collect::<Vec<_>>(), [&[0_u8; 4][..]]);
}

#[test]
fn a_login_ends_with_its_lifetime_unless_it_is_renewed() {
    let mut client = Client::new(Some(5_000));
    assert_eq!(client.log_in("a", "1").session_lifetime_ms, 5_000);
    client.wait(9_000);
    assert_eq!(client.log_in("a", "1").error_code, 0);
    // Too soon: the handler says ILLEGAL_SASL_STATE.
    assert!(matches!(
        client.send(handshake("PLAIN", 1)),
        Verdict::Serve(_)
    ));
    client.wait(5_000);
    assert!(matches!(client.send(metadata()), Verdict::Serve(_)));
    client.wait(1);
    let verdict = client.send(metadata());
    assert!(matches!(
        verdict,
        Verdict::Close(CloseReason::SessionExpired, _)
    ));
}

#[test]
fn a_renewal_changes_neither_principal_nor_mechanism() {
    let mut client = Client::new(Some(5_000));
    client.log_in("a", "1");
    assert_eq!(
        client.log_in("b", "2").error_message.unwrap().as_str(),
        "Cannot change principals during re-authentication from User.a: User.b"
    );
    let mut client = Client::new(Some(5_000));
    client.log_in("a", "1");
    client.send(handshake("SCRAM-SHA-256", 1));
    assert!(matches!(client.send(plain("a", "1")), Verdict::Failed(_)));
}

fn frames() -> impl Strategy<Value = Bytes> {
    let whole = prop_oneof![
        Just(handshake("PLAIN", 0)),
        Just(handshake("PLAIN", 1)),
        Just(plain("a", "wrong")),
        Just(metadata()),
        Just(frame(
            &kafka_protocol::messages::ApiVersionsRequest::default(),
            0
        )),
    ];
    let damage = prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..3);
    (whole, damage, 0..4_usize).prop_map(|(frame, damage, cut)| {
        let mut frame = frame.to_vec();
        for (at, byte) in damage {
            *at.get_mut(&mut frame) = byte;
        }
        frame.truncate(frame.len() - cut / 3);
        frame.into()
    })
}

proptest! {
    #[test]
    fn without_the_password_no_frames_get_more_than_api_versions(
        frames in prop::collection::vec(frames(), 1..12),
    ) {
        let mut client = Client::new(Some(1));
        for frame in frames {
            match client.send(frame) {
                Verdict::Serve(frame) => prop_assert_eq!(api_key(&frame), API_VERSIONS),
                Verdict::Done(..) => prop_assert!(false, "logged in"),
                Verdict::Answer(body, _) => prop_assert!(!body.is_unencodable()),
                Verdict::Failed(_) | Verdict::Close(..) => break,
            }
        }
    }
}

#[test]
fn a_stranger_has_no_long_list_decoded() {
    let refusal = |topics| {
        let mut client = Client::new(None);
        client.send(handshake("PLAIN", 1));
        let request =
            MetadataRequest::default().with_topics(Some(vec![Default::default(); topics]));
        let Verdict::Failed(failure) = client.send(frame(&request, 12)) else {
            panic!("the login goes on");
        };
        response::<MetadataResponse>(&failure.response.unwrap(), 12)
    };
    assert_eq!(refusal(3).topics.len(), 3);
    assert_eq!(refusal(1000).topics.len(), 0);

    let tags = || (0..1000).map(|tag| (tag, Bytes::new())).collect();
    let mut client = Client::new(None);
    let versions = ApiVersionsRequest::default().with_unknown_tagged_fields(tags());
    assert!(matches!(
        client.send(frame(&versions, 3)),
        Verdict::Close(..)
    ));
    client.send(handshake("PLAIN", 1));
    let token = SaslAuthenticateRequest::default().with_unknown_tagged_fields(tags());
    assert!(matches!(client.send(frame(&token, 2)), Verdict::Close(..)));
}

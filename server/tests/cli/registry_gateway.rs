//! `highwater schemas` with a gateway before the registry.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener};

use super::process::{printed, reserve_port};
use super::short_forms::Broker;

/// A server that makes its response from a request's target and lower-case head.
fn gateway(respond: impl Fn(&str, &str) -> String + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty())).join("\n");
            if let Some(target) = head.split(' ').nth(1) {
                stream
                    .write_all(respond(target, &head.to_lowercase()).as_bytes())
                    .unwrap();
                // Closing with an unread body would reset the connection.
                io::copy(&mut stream, &mut io::sink()).unwrap();
            }
        }
    });
    address
}

fn redirect(status: u16, location: &str) -> String {
    format!("HTTP/1.1 {status} Moved\r\nlocation: {location}\r\ncontent-length: 0\r\n\r\n")
}

fn success(body: &str) -> String {
    format!(
        "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

#[test]
fn a_change_follows_a_redirect_to_https_with_its_method_and_body() {
    let (_reserved, registry) = reserve_port();
    let broker = Broker::start(&format!(
        "--tls --override schema.registry.listeners=https://{registry}"
    ));
    let through = |status| {
        let address =
            gateway(move |target, _| redirect(status, &format!("https://{registry}{target}")));
        format!("-F data/client.properties -r {address}")
    };
    for status in [301, 302, 307, 308] {
        let options = through(status);
        broker.run_with(
            &format!("schemas register t=input {options}"),
            b"message M {}",
        );
        assert_eq!(broker.run(&format!("schemas list {options}")), "t-value\n");
        broker.assert_fails(
            &format!("schemas delete t-value {}", through(303)),
            "repeating a DELETE",
        );
        broker.run(&format!("schemas delete t-value {options}"));
    }
}

#[test]
fn the_keystore_is_opened_only_for_the_named_server() {
    let (_reserved, registry) = reserve_port();
    let broker = Broker::start(&format!(
        "--tls --override schema.registry.listeners=https://{registry}"
    ));
    let named = gateway(move |target, _| redirect(307, &format!("https://{registry}{target}")));
    let list = "schemas list -F data/client.properties -X ssl.keystore.location=absent";
    broker.assert_fails(
        &format!("{list} -r https://{registry}"),
        "cannot read absent",
    );
    assert_eq!(broker.run(&format!("{list} -r {named}")), "");
}

#[test]
fn a_login_follows_a_redirect_only_on_the_same_server() {
    let echo = |head: &str| success(&serde_json::json!([head]).to_string());
    let other = gateway(move |_, head| echo(head));
    let named = gateway(move |target, head| match target {
        "/near/subjects" => redirect(307, "../subjects"),
        "/far/subjects" => redirect(307, &format!("//{other}/subjects")),
        _ => echo(head),
    });
    for (path, has_login) in [("near", true), ("far", false)] {
        let head = printed(&format!("schemas list -r http://a:b@{named}/{path}")).unwrap();
        assert!(head.contains("user-agent: highwater/"), "{head}");
        assert_eq!(head.contains("authorization"), has_login, "{head}");
    }
}

#[test]
fn a_redirect_that_leads_to_no_registry_is_named() {
    let locked = gateway(|_, _| success("").replace("200 OK", "401 Unauthorized"));
    let named = gateway(move |target, _| match target {
        "/loop/subjects" => redirect(302, target),
        "/page/subjects" => redirect(302, "/login?token=secret"),
        "/locked/subjects" => redirect(302, &format!("http://{locked}/")),
        _ => success("<html>"),
    });
    for (path, cause) in [
        ("loop", "more than 20 times"),
        ("page", "/login (redirected from"),
        ("locked", "name it with --registry"),
    ] {
        let error = printed(&format!("schemas list -r {named}/{path}")).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

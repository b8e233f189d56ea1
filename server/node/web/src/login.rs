//! HTTP Basic and bearer tokens.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue, WWW_AUTHENTICATE};
use hyper::{Response, StatusCode};
use ring::hmac;

use crate::handler::{Body, Handler};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Allowed,
    /// The request tries no login.
    Missing,
    Wrong,
}

/// The name in a request's Basic login. Only a port that needs a login has checked it.
pub fn basic_user(headers: &HeaderMap) -> Option<String> {
    let (_, shown) = headers
        .get(AUTHORIZATION)?
        .to_str()
        .ok()?
        .split_once(' ')
        .filter(|it| it.0.eq_ignore_ascii_case("basic"))?;
    let shown = String::from_utf8(STANDARD.decode(shown.trim()).ok()?).ok()?;
    Some(shown.split_once(':')?.0.to_owned())
}

/// A secret that is compared in constant time, whatever the lengths.
struct Secret(hmac::Tag);

impl Secret {
    fn key() -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, b"")
    }

    fn new(secret: &str) -> Self {
        Self(hmac::sign(&Self::key(), secret.as_bytes()))
    }

    fn is(&self, shown: &[u8]) -> bool {
        hmac::verify(&Self::key(), shown, self.0.as_ref()).is_ok()
    }
}

/// What opens the port. With neither, everybody is let in.
#[derive(Default)]
pub(crate) struct Login {
    basic: Vec<Secret>,
    token: Option<Secret>,
}

impl Login {
    /// Each of `basic` is `user:password`.
    pub(crate) fn new<'a>(basic: impl IntoIterator<Item = &'a str>, token: Option<&str>) -> Self {
        Self {
            basic: basic.into_iter().map(Secret::new).collect(),
            token: token.map(Secret::new),
        }
    }

    pub(crate) fn check(&self, headers: &HeaderMap) -> Verdict {
        if self.basic.is_empty() && self.token.is_none() {
            return Verdict::Allowed;
        }
        let Some(header) = headers.get(AUTHORIZATION) else {
            return Verdict::Missing;
        };
        let (scheme, shown) = header
            .to_str()
            .ok()
            .and_then(|text| text.split_once(' '))
            .unwrap_or_default();
        let is_right = match (scheme.to_ascii_lowercase().as_str(), &self.token) {
            ("basic", _) => STANDARD
                .decode(shown.trim())
                .is_ok_and(|shown| self.basic.iter().any(|basic| basic.is(&shown))),
            ("bearer", Some(token)) => token.is(shown.trim().as_bytes()),
            _ => false,
        };
        if is_right {
            Verdict::Allowed
        } else {
            Verdict::Wrong
        }
    }

    /// The answer that makes a browser ask for the password.
    pub(crate) fn challenge(&self, handler: &dyn Handler) -> Response<Body> {
        let scheme = match self.basic.first() {
            Some(_) => r#"Basic realm="Highwater", charset="UTF-8""#,
            None => r#"Bearer realm="Highwater""#,
        };
        let mut response =
            handler.refusal(StatusCode::UNAUTHORIZED, "authentication is required\n");
        response
            .headers_mut()
            .insert(WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_secret_under_its_own_scheme_opens() {
        let check = |login: &Login, header: &[u8]| {
            login.check(&HeaderMap::from_iter([(
                AUTHORIZATION,
                HeaderValue::from_bytes(header).unwrap(),
            )]))
        };
        let both = Login::new(Some("a:b"), Some("token"));
        assert_eq!(both.check(&HeaderMap::new()), Verdict::Missing);
        for header in ["Basic YTpi", "basic  YTpi", "Bearer token"] {
            assert_eq!(check(&both, header.as_bytes()), Verdict::Allowed);
            for length in 0..header.len() {
                assert_eq!(check(&both, &header.as_bytes()[..length]), Verdict::Wrong);
            }
        }
        for header in [
            &b"Bearer a:b"[..],
            b"Basic dG9rZW4=",
            b"Bearer token2",
            b"Basic \xff",
        ] {
            assert_eq!(check(&both, header), Verdict::Wrong);
        }
        assert_eq!(
            check(&Login::new(Some("a:b"), None), b"Bearer "),
            Verdict::Wrong
        );
        assert_eq!(check(&Login::default(), b"Bearer x"), Verdict::Allowed);
    }
}

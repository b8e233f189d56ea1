//! A SASL login over SaslHandshake v1 and SaslAuthenticate.

use std::time::Duration;

use highwater_host::{clock, random};
use highwater_security::sasl::{ClientExchange, ClientLogin, LoginError, Mechanism};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::StrBytes;
use tokio::time::Instant;

use crate::client::endpoint::Endpoint;
use crate::client::error::AuthenticationFailure;
use crate::client::versions::encodable;
use crate::client::{ApiVersionRanges, ClientError, Connection};

/// A login that has its first token.
pub(crate) struct Login {
    mechanism: Mechanism,
    exchange: ClientExchange,
    token: Vec<u8>,
}

impl Login {
    pub(crate) async fn begin(
        login: &ClientLogin,
        endpoint: &Endpoint,
    ) -> Result<Self, ClientError> {
        let (exchange, token) =
            (login.begin().await).map_err(|error| given_up(endpoint, &error))?;
        Ok(Self {
            mechanism: login.mechanism(),
            exchange,
            token,
        })
    }

    /// Logs in. Returns when to do so again, if the session has a lifetime (KIP-368).
    pub(crate) async fn finish(
        mut self,
        connection: &Connection,
        versions: &ApiVersionRanges,
    ) -> Result<Option<Instant>, ClientError> {
        let endpoint = connection.endpoint();
        let version = endpoint.version::<SaslHandshakeRequest>(versions, 1..=1)?;
        let request = SaslHandshakeRequest::default()
            .with_mechanism(StrBytes::from_static_str(self.mechanism.name()));
        let response = connection.call(&request, version).await?;
        check_handshake(&response, self.mechanism, endpoint)?;
        let ours = encodable::<SaslAuthenticateRequest>();
        let version = endpoint.version::<SaslAuthenticateRequest>(versions, ours)?;
        loop {
            let request = SaslAuthenticateRequest::default().with_auth_bytes(self.token.into());
            let sent = clock::now();
            let response = connection.call(&request, version).await?;
            if let Some(error) = ResponseError::try_from_code(response.error_code) {
                let text = (response.error_message.filter(|text| !text.is_empty()))
                    .map_or_else(|| error.to_string(), |text| text.to_string());
                return Err(endpoint.refusal(AuthenticationFailure::Login, &text));
            }
            let next = self.exchange.step(&response.auth_bytes).await;
            match next.map_err(|error| given_up(endpoint, &error))? {
                Some(token) => self.token = token,
                None => {
                    let used = usable(response.session_lifetime_ms, random::u32());
                    return Ok(used.and_then(|used| sent.checked_add(used)));
                }
            }
        }
    }
}

fn check_handshake(
    response: &SaslHandshakeResponse,
    mechanism: Mechanism,
    endpoint: &Endpoint,
) -> Result<(), ClientError> {
    let enabled: Vec<&str> = response.mechanisms.iter().map(|it| it.as_str()).collect();
    let enabled = enabled.join(", ");
    let (failure, text) = match ResponseError::try_from_code(response.error_code) {
        None => return Ok(()),
        Some(ResponseError::UnsupportedSaslMechanism) => (
            AuthenticationFailure::Mechanism,
            format!(
                "Client SASL mechanism '{mechanism}' not enabled in the server, enabled mechanisms are [{enabled}]"
            ),
        ),
        Some(_) => (
            AuthenticationFailure::Unexpected,
            format!(
                "Unexpected handshake request with client mechanism {mechanism}, enabled mechanisms are [{enabled}]"
            ),
        ),
    };
    Err(endpoint.refusal(failure, &text))
}

fn given_up(endpoint: &Endpoint, error: &LoginError) -> ClientError {
    endpoint.refusal(AuthenticationFailure::Login, &error.to_string())
}

/// How long a session is used: 85 to 95 % of its lifetime as by Java's clients, and less of a short one, so that the last
/// request has time to arrive.
fn usable(lifetime_ms: i64, random: u32) -> Option<Duration> {
    const MARGIN: Duration = Duration::from_secs(5);
    let lifetime = Duration::from_millis(u64::try_from(lifetime_ms).ok().filter(|ms| *ms > 0)?);
    let share = lifetime / 1000 * (850 + random % 101);
    Some(share.min(lifetime - MARGIN.min(lifetime / 2)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_is_renewed_well_before_it_ends() {
        let seconds = |lifetime_ms, random| usable(lifetime_ms, random).map(|it| it.as_secs());
        assert_eq!(seconds(1_000_000, 0), Some(850));
        assert_eq!(seconds(1_000_000, 100), Some(950));
        assert_eq!(seconds(20_000, 100), Some(15));
        assert_eq!(seconds(4_000, 100), Some(2));
        assert!(seconds(i64::MAX, 100).is_some());
        assert_eq!((seconds(0, 0), seconds(-1, 0)), (None, None));
    }
}

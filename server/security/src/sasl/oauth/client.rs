//! The client's side of OAUTHBEARER.

use highwater_host::clock;

use super::endpoint::{Endpoint, Retries};
use super::message;
use super::provider::Provider;
use super::unsecured::UnsecuredIssuer;
use crate::sasl::error::{LoginError, SaslError};
use crate::sasl::jaas::{self, JaasEntry};
use crate::sasl::mechanism::Mechanism;
use crate::sasl::settings::{
    self, CLIENT_HANDLER, JAAS_CONFIG, LOGIN_CLASS, LOGIN_HANDLER, Settings,
};

const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
const PROVIDER_HANDLER: &str = "OAuthBearerLoginCallbackHandler";
const UNSECURED_HANDLER: &str = "OAuthBearerUnsecuredLoginCallbackHandler";

/// What a client answers to a refusal, so that the server goes on to the error.
pub(crate) const ACKNOWLEDGEMENT: [u8; 1] = [message::SEPARATOR as u8];

pub(crate) struct OAuthClient {
    source: Source,
    extensions: Vec<(String, String)>,
}

enum Source {
    Unsecured(UnsecuredIssuer),
    /// Read for each login: somebody else renews it.
    File(Endpoint),
    Provider(Provider),
}

impl OAuthClient {
    /// A token endpoint counts without its handler class too, unless the entry describes an unsecured token.
    pub(crate) fn new(settings: &Settings, entries: &[JaasEntry]) -> Result<Self, SaslError> {
        let handlers = ["OAuthBearerSaslClientCallbackHandler"];
        settings::class(settings, CLIENT_HANDLER, &handlers)?;
        settings::class(settings, LOGIN_CLASS, &["OAuthBearerRefreshingLogin"])?;
        let entry = (entries.iter()).find(|entry| entry.is_for(Mechanism::OAuthBearer));
        let options = |prefix| {
            entry
                .into_iter()
                .flat_map(move |it| it.options_with(prefix))
        };
        let handlers = [PROVIDER_HANDLER, UNSECURED_HANDLER];
        let has_provider = match settings::class(settings, LOGIN_HANDLER, &handlers)? {
            Some(handler) => handler == PROVIDER_HANDLER,
            None => {
                settings::text(settings, TOKEN_URL).is_some()
                    && options("unsecuredLogin").next().is_none()
            }
        };
        let (source, prefix) = match (has_provider, entry) {
            (true, _) => (Source::of_endpoint(settings, entry)?, "extension_"),
            (false, Some(entry)) => (
                Source::Unsecured(UnsecuredIssuer::new(entry)?),
                "unsecuredLoginExtension_",
            ),
            (false, None) => {
                let options = "unsecuredLoginStringClaim_sub=\"NAME\"";
                return Err(jaas::missing(Mechanism::OAuthBearer, options));
            }
        };
        let extension = |(key, value): (&str, &str)| {
            if message::is_extension(key, value) {
                Ok((key.to_owned(), value.to_owned()))
            } else {
                Err(SaslError::new(
                    JAAS_CONFIG,
                    format!(
                        "{prefix}{key}: a SASL extension's name must consist of letters and must not be auth, \
                         and its value must be ASCII"
                    ),
                ))
            }
        };
        let extensions = options(prefix).map(extension).collect::<Result<_, _>>()?;
        Ok(Self { source, extensions })
    }

    /// Notes that a server has refused the token.
    pub(crate) async fn on_refused(&self) {
        if let Source::Provider(provider) = &self.source {
            provider.on_refused().await;
        }
    }

    pub(crate) async fn message(&self) -> Result<Vec<u8>, LoginError> {
        let token = match &self.source {
            Source::Unsecured(issuer) => Ok(issuer.issue(clock::now_ms())),
            Source::Provider(provider) => provider.token().await,
            Source::File(file) => (file.fetch(None, Retries::default()).await).and_then(|bytes| {
                let token = String::from_utf8_lossy(&bytes).trim().to_owned();
                (Some(token).filter(|token| message::is_token(token)))
                    .ok_or_else(|| format!("{file}: the file does not contain a token"))
            }),
        };
        let token = token.map_err(|reason| LoginError(format!("No token from {reason}")))?;
        Ok(message::write(&token, &self.extensions))
    }
}

impl Source {
    fn of_endpoint(settings: &Settings, entry: Option<&JaasEntry>) -> Result<Self, SaslError> {
        let validators = [
            "DefaultJwtValidator",
            "ClientJwtValidator",
            "BrokerJwtValidator",
        ];
        settings::class(settings, settings::JWT_VALIDATOR, &validators)?;
        let retrievers = [
            "DefaultJwtRetriever",
            "ClientCredentialsJwtRetriever",
            "FileJwtRetriever",
        ];
        settings::class(
            settings,
            "sasl.oauthbearer.jwt.retriever.class",
            &retrievers,
        )?;
        let endpoint = Endpoint::new(settings, TOKEN_URL, entry)?;
        if matches!(endpoint, Endpoint::File(_)) {
            return Ok(Self::File(endpoint));
        }
        let assertions = [
            "sasl.oauthbearer.assertion.file",
            "sasl.oauthbearer.assertion.private.key.file",
        ];
        match (assertions.iter()).find(|key| settings::text(settings, key).is_some()) {
            Some(key) => Err(SaslError::new(
                *key,
                format!(
                    "assertions are not supported; use a client secret, or a file: URL in {TOKEN_URL}"
                ),
            )),
            None => Provider::new(endpoint, settings, entry).map(Self::Provider),
        }
    }
}

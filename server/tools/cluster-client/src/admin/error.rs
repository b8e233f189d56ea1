//! The client's errors, worded like those of Kafka's Java client.

use highwater_wire::client::{AuthenticationFailure, ClientError};
use highwater_wire::kafka_names::constant_name;
use kafka_protocol::ResponseError;

/// An error with the class and text that Kafka's Java client uses for it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{class}: {message}")]
pub struct KafkaError {
    /// Simple name of Java's exception class.
    pub class: &'static str,
    /// The error message, without the class name.
    pub message: String,
    /// The protocol's error code; 0 for a client-side error.
    pub code: i16,
    /// Whether a retry may succeed.
    pub is_retriable: bool,
}

impl KafkaError {
    /// The error for a non-zero error code, with the broker's error message if it sent one.
    pub fn new(code: i16, text: Option<&str>) -> Self {
        let (class, default_text) = super::exceptions::describe(code);
        let is_retriable = ResponseError::try_from_code(code).is_some_and(|error| {
            error.is_retriable() || error == ResponseError::ConcurrentTransactions
        });
        KafkaError {
            class,
            message: text.unwrap_or(default_text).to_owned(),
            code,
            is_retriable,
        }
    }

    /// A protocol error with `text` instead of Kafka's default message.
    pub fn with_text(error: ResponseError, text: &str) -> Self {
        Self::new(error.code(), Some(text))
    }

    /// The protocol error; `None` for a client-side error.
    pub fn kind(&self) -> Option<ResponseError> {
        ResponseError::try_from_code(self.code)
    }

    pub fn is(&self, error: ResponseError) -> bool {
        self.code == error.code()
    }

    pub fn is_any(&self, errors: &[ResponseError]) -> bool {
        errors.iter().any(|error| self.is(*error))
    }

    /// `Ok` for code 0, else the error.
    ///
    /// # Errors
    /// For every code but 0.
    pub fn check(code: i16, text: Option<&str>) -> Result<(), Self> {
        match code {
            0 => Ok(()),
            code => Err(Self::new(code, text)),
        }
    }

    /// A client-side error that is not retriable.
    pub fn of_client(class: &'static str, message: impl Into<String>) -> Self {
        KafkaError {
            class,
            message: message.into(),
            code: 0,
            is_retriable: false,
        }
    }

    /// A ConfigException, for an invalid client setting.
    pub fn config(message: impl Into<String>) -> Self {
        Self::of_client("ConfigException", message)
    }

    /// Like [`of_client`](Self::of_client), but retriable.
    pub(crate) fn retriable(class: &'static str, message: impl Into<String>) -> Self {
        KafkaError {
            is_retriable: true,
            ..Self::of_client(class, message)
        }
    }

    /// Names the topic, as Java's producer and consumer do, if this is TOPIC_AUTHORIZATION_FAILED.
    pub fn about_topic(self, topic: &str) -> Self {
        let message = || format!("Not authorized to access topics: [{topic}]");
        self.reworded(ResponseError::TopicAuthorizationFailed, message)
    }

    /// Names `group` in the message if the error is GROUP_AUTHORIZATION_FAILED.
    pub(crate) fn about_group(self, group: &str) -> Self {
        let message = || format!("Not authorized to access group: {group}");
        self.reworded(ResponseError::GroupAuthorizationFailed, message)
    }

    fn reworded(mut self, error: ResponseError, message: impl FnOnce() -> String) -> Self {
        if self.is(error) {
            self.message = message();
        }
        self
    }

    /// Whether the node does not support the API or version that the request needs.
    pub fn is_unsupported(&self) -> bool {
        self.class == "UnsupportedVersionException"
    }

    /// The fully qualified class name and the message, as Java prints a throwable.
    pub fn in_full(&self) -> String {
        format!("{}: {}", self.full_class(), self.message)
    }

    /// Name of Java's exception class with its package.
    pub fn full_class(&self) -> String {
        let package = match self.class {
            "BufferExhaustedException" => "org.apache.kafka.clients.producer",
            "ConfigException" => "org.apache.kafka.common.config",
            "IllegalArgumentException" | "IllegalStateException" => "java.lang",
            "InvalidRecordException" => "org.apache.kafka.common",
            _ => "org.apache.kafka.common.errors",
        };
        format!("{package}.{}", self.class)
    }
}

impl From<ResponseError> for KafkaError {
    fn from(error: ResponseError) -> Self {
        Self::new(error.code(), None)
    }
}

impl From<ClientError> for KafkaError {
    fn from(error: ClientError) -> Self {
        let class = match &error {
            ClientError::Connect { .. } | ClientError::TimedOut { .. } => "TimeoutException",
            ClientError::Authentication { failure, .. } => match failure {
                AuthenticationFailure::Tls => "SslAuthenticationException",
                AuthenticationFailure::Login => "SaslAuthenticationException",
                AuthenticationFailure::Mechanism => "UnsupportedSaslMechanismException",
                AuthenticationFailure::Unexpected => "IllegalSaslStateException",
            },
            ClientError::Closed { .. } => "DisconnectException",
            ClientError::UnsupportedVersion { .. } | ClientError::Encode { .. } => {
                "UnsupportedVersionException"
            }
            ClientError::Decode { .. } => "UnknownServerException",
        };
        let message = match &error {
            ClientError::UnsupportedVersion { api, .. } => {
                format!("The node does not support {}", constant_name(api))
            }
            ClientError::Authentication {
                failure: AuthenticationFailure::Tls,
                address,
                reason,
            } => format!("SSL handshake failed: {reason} ({address})"),
            ClientError::Authentication { reason, .. } => reason.to_string(),
            _ => error.to_string(),
        };
        KafkaError {
            class,
            message,
            code: 0,
            is_retriable: error.is_retriable(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_code_has_its_exception_and_the_better_text() {
        assert_eq!(KafkaError::check(0, None), Ok(()));
        let error = KafkaError::new(3, None);
        assert!(error.is_retriable);
        assert_eq!(
            error.in_full(),
            "org.apache.kafka.common.errors.UnknownTopicOrPartitionException: \
             This server does not host this topic-partition."
        );
        let error = KafkaError::new(36, Some("Topic 'a' already exists."));
        assert!(!error.is_retriable && !error.is_unsupported());
        assert_eq!(
            error.to_string(),
            "TopicExistsException: Topic 'a' already exists."
        );
    }

    #[test]
    fn an_api_that_is_not_served_has_kafkas_name() {
        let error = KafkaError::from(ClientError::UnsupportedVersion {
            address: "a:1".into(),
            api: "DescribeTopicPartitions",
            min: 0,
            max: 0,
        });
        assert_eq!(
            error.message,
            "The node does not support DESCRIBE_TOPIC_PARTITIONS"
        );
        assert!(!error.is_retriable && error.is_unsupported());
        assert!(KafkaError::new(35, None).is_unsupported());
    }
}

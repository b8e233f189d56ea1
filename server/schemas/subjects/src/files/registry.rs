//! A registry as its client sees it.

use std::fmt::Display;
use std::pin::Pin;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::{Code, Reference};

/// Confluent's API, over HTTP or within a broker.
pub trait Registry: Sync {
    /// The body of a successful response. `target` is a path with its query.
    fn call<'a>(
        &'a self,
        method: &'a str,
        target: &'a str,
        body: String,
    ) -> Pin<Box<dyn Future<Output = Result<String, CallError>> + Send + 'a>>;
}

#[derive(Debug, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct CallError {
    /// `None` if no registry has answered.
    pub error_code: Option<u32>,
    pub message: String,
}

impl CallError {
    pub fn is(&self, code: Code) -> bool {
        self.error_code == Some(code as u32)
    }
}

/// One version of a subject.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Stored {
    pub version: i32,
    pub id: i32,
    #[serde(default = "default_type")]
    pub schema_type: String,
    #[serde(default)]
    pub references: Vec<Reference>,
    pub schema: String,
}

fn default_type() -> String {
    "AVRO".to_owned()
}

/// A subject as one step of a path.
pub fn escaped(subject: &str) -> impl Display {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(subject, RESERVED)
}

impl dyn Registry + '_ {
    /// Makes a call, and parses its response.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        method: &str,
        target: &str,
        body: String,
    ) -> Result<T, CallError> {
        let response = self.call(method, target, body).await?;
        serde_json::from_str(&response).map_err(|error| CallError {
            error_code: None,
            message: format!(
                "the response to {method} {target} is not that of a schema registry: {error}"
            ),
        })
    }

    pub async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, CallError> {
        self.ask("GET", target, String::new()).await
    }
}

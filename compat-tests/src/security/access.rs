//! How a client gets in at a listener.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use serde::Serialize;

use super::{Login, Tls};
use crate::raw::{Connection, code};

/// TLS, SASL, both or, by default, neither.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Access {
    /// For SSL and SASL_SSL.
    pub tls: Option<Tls>,
    /// For SASL_PLAINTEXT and SASL_SSL.
    pub login: Option<Login>,
}

impl Access {
    /// A connection that is ready for any request.
    ///
    /// # Errors
    /// When the broker refuses it.
    pub fn connect(&self, address: SocketAddr) -> Result<Connection> {
        let mut connection = match &self.tls {
            Some(tls) => tls.connect(address)?,
            None => Connection::open(address)?,
        };
        if let Some(login) = &self.login {
            let answer = login.log_in(&mut connection)?;
            ensure!(answer.error_code == code::NONE, "{answer:?}");
        }
        Ok(connection)
    }
}

//! What an open connection was let in with, and whether that still holds.
//!
//! A connection stores its credentials here once, at its login. A change of users, tokens, keys or a trust store has
//! all of them checked again. A connection that fails is told through the stop flag, which it checks anyway, so this
//! costs requests nothing.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use highwater_security::sasl::{Credentials, UsedCredential};
use highwater_security::tls::{PeerChain, ServerTls};

use super::entry::StopSignal;
use super::{NetworkSettings, Shared};

/// The proofs that a connection's client has given.
#[derive(Clone, Default)]
pub(super) struct Admission {
    /// Its certificates, and the stores that have last accepted them.
    pub(super) chain: Option<(Arc<PeerChain>, Weak<ServerTls>)>,
    /// Its SASL login, and where that was looked up.
    pub(super) login: Option<(Arc<UsedCredential>, Arc<dyn Credentials>)>,
}

impl StopSignal {
    /// Has the connection end because it may no longer be served. The first reason stays.
    pub(super) fn revoke(&self, reason: &str) {
        self.revoked.get_or_init(|| reason.into());
        self.end();
    }

    pub(super) fn review_login(&self) {
        let login = self.admission.lock().login.clone();
        if let Some((used_credential, credentials)) = login
            && let Err(reason) = used_credential.check(&*credentials)
        {
            self.revoke(reason);
        }
    }

    /// Checks the client's certificates again if the listener has other stores than those that accepted them.
    pub(super) fn review_chain(&self, shared: &Shared) {
        let Some((chain, accepted_by)) = self.admission.lock().chain.clone() else {
            return;
        };
        let tls = shared.security(&self.listener).and_then(|now| now.tls);
        let Some(tls) = tls.filter(|tls| Arc::as_ptr(tls) != accepted_by.as_ptr()) else {
            return;
        };
        match tls.still_trusts(&chain) {
            Ok(()) => self.admission.lock().chain = Some((chain, Arc::downgrade(&tls))),
            Err(reason) => self.revoke(&format!("the new trust store refuses it: {reason}")),
        }
    }
}

impl Shared {
    /// The connections that have not been told to end.
    fn staying(&self) -> Vec<Arc<StopSignal>> {
        let open = self.open.lock();
        let all = open.signals.values();
        all.filter(|signal| !signal.is_to_end.load(Ordering::Acquire))
            .cloned()
            .collect()
    }

    pub(crate) fn revoke_listener(&self, listener: &str, reason: &str) {
        for signal in self.staying() {
            if signal.listener.name == listener {
                signal.revoke(reason);
            }
        }
    }
}

impl NetworkSettings {
    /// Ends the connections whose SASL login no longer holds.
    pub fn review_logins(&self) {
        for signal in self.0.staying() {
            signal.review_login();
        }
    }

    /// Ends the connections whose certificate their listener no longer trusts. Checks signatures, so it belongs on a
    /// thread that may block.
    pub fn review_certificates(&self) {
        for signal in self.0.staying() {
            signal.review_chain(&self.0);
        }
    }

    /// Ends the connections of a listener that asks something else of its clients from now on.
    pub fn revoke_listener(&self, listener: &str) {
        let reason = "the listener's protocol or security settings have changed";
        self.0.revoke_listener(listener, reason);
    }
}

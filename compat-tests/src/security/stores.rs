//! Certificates, keys and stores, made once by `compat-tests/make-stores` with OpenSSL and `keytool`.
//!
//! `NAME.crt` is a certificate, `NAME.key` its key, and `NAME.pem` both.
//!
//! | name | is |
//! |---|---|
//! | `ca`, `next-ca` | two authorities; also `ca.p12` and `both-cas.crt` |
//! | `broker`, `broker-renewed` | `CN=Broker,OU=Nodes,O=Tests` for this machine; also `broker.jks`, `broker.p12` and `broker-encrypted.pem` |
//! | `alice`, `bob` | `CN=Alice,OU=People,O=Tests` and the like |
//! | `broker-next`, `alice-next` | signed by `next-ca` |
//! | `broker-expired`, `alice-expired`, `broker-elsewhere` | expired, or for another host |
//! | `issuer.key`, `forger.key` | sign [tokens](super::tokens) |

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use anyhow::Result;

use crate::cache::{digest, get_or_install, run, workspace_root};

/// Of the JKS and PKCS#12 stores.
pub const STORE_PASSWORD: &str = "store-s3cret";
/// Of the keys in `broker.jks` and `broker-encrypted.pem`.
pub const KEY_PASSWORD: &str = "key-s3cret";

/// Where the file of this name is.
///
/// # Panics
/// When the files cannot be made.
#[must_use]
pub fn path(name: &str) -> String {
    static FOLDER: LazyLock<Result<PathBuf>> = LazyLock::new(make);
    let folder = FOLDER.as_ref().unwrap_or_else(|error| panic!("{error:#}"));
    folder.join(name).display().to_string()
}

fn make() -> Result<PathBuf> {
    let script = workspace_root().join("compat-tests/make-stores");
    let passwords = [STORE_PASSWORD, KEY_PASSWORD];
    let key = digest([&fs::read(&script)?, passwords.concat().as_bytes()]);
    get_or_install(&format!("stores-{key}"), |folder| {
        run(Command::new(&script).args(passwords).current_dir(folder)).map(drop)
    })
}

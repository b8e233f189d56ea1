//! `highwater certs`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Args;
use highwater_host::clock;
use highwater_security::tls::is_valid_host;

use super::arguments::Wanted;
use super::certificates::{CLIENT, Folder, STORE_PASSWORD, authority_file};
use super::clients::Clients;
use super::files::properties;

/// Which certificates to make.
#[derive(Debug, Args)]
pub(in crate::cli) struct CertsArguments {
    /// Output directory. An existing CA in it is reused, and existing certificates are kept until they are about to
    /// expire
    #[arg(value_name = "DIR")]
    dir: PathBuf,

    /// Generate a certificate for a node with these comma-separated host names and IP addresses; may be repeated
    #[arg(long = "host", value_name = "HOST[,HOST]")]
    hosts: Vec<String>,

    /// Generate a certificate for a client, whose principal is User:CN=NAME; may be repeated
    #[arg(long = "client", value_name = "NAME", default_value = CLIENT)]
    clients: Vec<String>,
}

/// The hosts of each node.
fn checked_nodes(arguments: &CertsArguments) -> anyhow::Result<Vec<Vec<String>>> {
    let split = |text: &String| {
        text.split(',')
            .map(|host| host.trim().trim_matches(['[', ']']).to_owned())
            .collect()
    };
    let nodes: Vec<Vec<String>> = arguments.hosts.iter().map(split).collect();
    for host in nodes.iter().flatten() {
        ensure!(
            is_valid_host(host),
            "--host: '{host}' is neither a host name nor an IP address"
        );
    }
    for name in &arguments.clients {
        let is_plain = name.starts_with(char::is_alphanumeric)
            && name
                .chars()
                .all(|c| c.is_alphanumeric() || "._-@".contains(c));
        ensure!(
            is_plain,
            "--client: '{name}' may have letters, digits and . _ - @ only"
        );
    }
    let mut taken = BTreeSet::from(["ca".to_owned(), "truststore".to_owned()]);
    for name in nodes
        .iter()
        .map(|hosts| &hosts[0])
        .chain(&arguments.clients)
    {
        ensure!(
            taken.insert(name.to_lowercase()),
            "the name {name} is taken: files are named after each node's first host and each client, so these \
             names must be unique and must not be ca or truststore"
        );
    }
    Ok(nodes)
}

/// Makes the certificates; returns what is to be printed.
pub(in crate::cli) fn make_certs(arguments: &CertsArguments) -> anyhow::Result<String> {
    let nodes = checked_nodes(arguments)?;
    let dir = std::path::absolute(&arguments.dir)?;
    std::fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let folder = Folder::open(&dir, clock::now_ms())?;
    let mut message = String::new();
    if folder.has_replaced_authority {
        message += "The CA was about to expire and has been replaced: all nodes and clients need the new files.\n";
    }
    for hosts in &nodes {
        let file = folder.broker(&hosts[0], hosts)?;
        let entries = [
            ("ssl.keystore.type", "PEM".to_owned()),
            ("ssl.keystore.location", file.display().to_string()),
            ("ssl.truststore.type", "PEM".to_owned()),
            (
                "ssl.truststore.location",
                authority_file(&dir).display().to_string(),
            ),
        ];
        message += &format!("Node {0}, principal User:CN={0}:\n", hosts[0]);
        for line in properties(&entries).lines() {
            message += &format!("  {line}\n");
        }
    }
    for name in &arguments.clients {
        message += &format!(
            "Client {name}, principal User:CN={name}: {}\n",
            folder.client(name)?.display()
        );
    }
    let wanted = Wanted {
        tls: true,
        users: Vec::new(),
    };
    let clients = Clients {
        has_registry_login: false,
        wanted: &wanted,
        dir: &dir,
        certificate: arguments.clients.first().map(String::as_str),
    };
    clients.write()?;
    Ok(format!(
        "{message}\n{}\nEach key is also in a .p12 file, whose password is {STORE_PASSWORD}. Anyone who has \
         ca.key can issue certificates, and no node or client needs that file.\n",
        clients.settings()
    ))
}

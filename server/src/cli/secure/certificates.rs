//! A folder with a certificate authority and what it has issued.
//!
//! `ca.key` has the authority's key and certificate; `ca.pem` and `truststore.p12` have its certificate. `NAME.pem` and
//! `NAME.p12` each have a key with its certificate.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use highwater_tls::{Authority, Issued};

use super::files::{self, Mode};

/// Names of the certificates that `--tls` makes.
pub(super) const BROKER: &str = "broker";
pub(super) const CLIENT: &str = "client";
/// Java wants one. It protects nothing, since the PEM file beside it has the same key.
pub(super) const STORE_PASSWORD: &str = "changeit";

const AUTHORITY_NAME: &str = "Highwater CA";
const DAY_MS: i64 = 86_400_000;
const AUTHORITY_MS: i64 = 3650 * DAY_MS;
/// Apple's systems refuse more than 825 days.
const CERTIFICATE_MS: i64 = 730 * DAY_MS;
const RENEW_WITHIN_MS: i64 = 90 * DAY_MS;
/// Every certificate of a broker is also for these, so that it can be reached through a published port or a tunnel.
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

pub(super) fn authority_file(dir: &Path) -> PathBuf {
    dir.join("ca.pem")
}

pub(super) fn key_file(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("{}.pem", name.replace(['*', ':'], "_")))
}

/// What a new authority or certificate is valid for. The day before is for clocks that differ.
fn validity(now_ms: i64, life_ms: i64) -> std::ops::Range<i64> {
    now_ms - DAY_MS..now_ms + life_ms
}

fn lasts(issued: &Issued, now_ms: i64) -> bool {
    let validity = issued.validity_ms();
    validity.start <= now_ms && now_ms + RENEW_WITHIN_MS < validity.end
}

/// Files that somebody else made are never replaced.
fn is_ours(issued: &Issued) -> bool {
    issued.issuer().starts_with(&format!("CN={AUTHORITY_NAME}"))
}

fn not_ours(path: &Path) -> String {
    format!(
        "{} is damaged or was not made by Highwater; move it away to have a new one made",
        path.display()
    )
}

fn as_pem(issued: &Issued) -> String {
    issued.certificate_pem() + &issued.key_pem()
}

pub(super) struct Folder<'a> {
    dir: &'a Path,
    authority: Authority,
    now_ms: i64,
    /// Whether an earlier authority, which clients may trust, had to be replaced.
    pub(super) has_replaced_authority: bool,
}

impl<'a> Folder<'a> {
    /// Makes the authority, unless there is one that lasts.
    pub(super) fn open(dir: &'a Path, now_ms: i64) -> anyhow::Result<Self> {
        let (secret, public) = (dir.join("ca.key"), authority_file(dir));
        let known = files::read(&secret)?.map(|text| {
            Authority::from_pem(&text)
                .filter(|it| is_ours(it.own()))
                .with_context(|| not_ours(&secret))
        });
        let known = known.transpose()?;
        ensure!(
            known.is_some() || !public.exists(),
            "{} is there without ca.key; put that back, or move both away to have a new authority made",
            public.display()
        );
        let has_replaced_authority = known.as_ref().is_some_and(|it| !lasts(it.own(), now_ms));
        let authority = match known.filter(|_| !has_replaced_authority) {
            Some(authority) => authority,
            None => {
                // Trust stores tell authorities apart by name.
                let name = format!("{AUTHORITY_NAME} {:08x}", highwater_host::random::u32());
                let authority = Authority::new(&name, validity(now_ms, AUTHORITY_MS))?;
                files::write(&secret, as_pem(authority.own()), Mode::Owner)?;
                authority
            }
        };
        files::update(&public, authority.own().certificate_pem(), Mode::Everybody)?;
        files::update(
            &dir.join("truststore.p12"),
            authority.trust_store(),
            Mode::Everybody,
        )?;
        Ok(Self {
            dir,
            authority,
            now_ms,
            has_replaced_authority,
        })
    }

    /// Sees to a certificate for a broker that is reached by these names or addresses.
    pub(super) fn broker(&self, name: &str, hosts: &[String]) -> anyhow::Result<PathBuf> {
        let mut all: Vec<String> = Vec::new();
        for host in hosts.iter().map(String::as_str).chain(LOOPBACK) {
            let address = host.parse::<std::net::IpAddr>();
            let host = address.map_or(host.trim_end_matches('.').to_ascii_lowercase(), |it| {
                it.to_string()
            });
            if !all.contains(&host) {
                all.push(host);
            }
        }
        self.provide(name, &all)
    }

    pub(super) fn client(&self, name: &str) -> anyhow::Result<PathBuf> {
        self.provide(name, &[])
    }

    /// Keeps a certificate that lasts and has all the hosts, and else makes one.
    fn provide(&self, name: &str, hosts: &[String]) -> anyhow::Result<PathBuf> {
        let pem = key_file(self.dir, name);
        let store = pem.with_extension("p12");
        let known = files::read(&pem)?.map(|text| {
            Issued::from_pem(&text)
                .filter(is_ours)
                .with_context(|| not_ours(&pem))
        });
        let known = known.transpose()?;
        ensure!(
            known.is_some() || !store.exists(),
            "{} is there without its .pem file; move it away",
            store.display()
        );
        let fits = |issued: &Issued| {
            let named = issued.hosts();
            self.authority.has_issued(issued)
                && lasts(issued, self.now_ms)
                && hosts.iter().all(|host| named.contains(host))
        };
        let issued = match known.filter(fits) {
            Some(_) if store.exists() => return Ok(pem),
            Some(issued) => issued,
            None => {
                let left_ms = self.authority.own().validity_ms().end - self.now_ms;
                let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
                let issued = self.authority.issue(
                    name,
                    &hosts,
                    validity(self.now_ms, CERTIFICATE_MS.min(left_ms)),
                )?;
                files::write(&pem, as_pem(&issued), Mode::Owner)?;
                issued
            }
        };
        files::write(&store, issued.key_store(STORE_PASSWORD)?, Mode::Owner)?;
        Ok(pem)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_are_kept_until_they_near_their_end_or_lack_a_host() {
        let dir = tempfile::tempdir().unwrap();
        let at = |day: i64, host: &str| {
            let folder = Folder::open(dir.path(), (20_000 + day) * DAY_MS).unwrap();
            let broker = folder.broker(BROKER, &[host.to_owned()]).unwrap();
            [authority_file(dir.path()), broker].map(|path| std::fs::read(path).unwrap())
        };
        let first = at(0, "A.example.");
        assert_eq!(at(600, "a.example"), first);
        let moved = at(600, "b.example");
        assert!(moved[0] == first[0] && moved[1] != first[1]);
        let renewed = at(600 + 650, "b.example");
        assert!(renewed[0] == first[0] && renewed[1] != moved[1]);
        let last = at(3500, "b.example");
        let anew = at(3600, "b.example");
        assert!(last[0] == first[0] && anew[0] != last[0] && anew[1] != last[1]);
    }

    #[test]
    fn files_of_others_are_not_replaced() {
        let other = Authority::new("other", 0..DAY_MS).unwrap();
        for name in ["ca.key", "ca.pem", "client.pem", "client.p12"] {
            let dir = tempfile::tempdir().unwrap();
            std::fs::write(dir.path().join(name), as_pem(other.own())).unwrap();
            let made = Folder::open(dir.path(), DAY_MS).and_then(|folder| folder.client(CLIENT));
            assert!(made.unwrap_err().to_string().contains(name));
            assert_eq!(
                std::fs::read_to_string(dir.path().join(name)).unwrap(),
                as_pem(other.own())
            );
        }
    }
}

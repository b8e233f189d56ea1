//! Decides which servers a command is meant for, and whether the login in [`CONFIG_VARIABLE`] may go there.

use std::collections::BTreeSet;
use std::fmt;

use anyhow::{Result, bail};
use highwater_cluster_client::admin::Endpoint;

use super::Style;

pub(super) const LOCAL_BROKER: &str = "127.0.0.1:9092";
pub(super) const SERVER_VARIABLE: &str = "HIGHWATER_BOOTSTRAP_SERVER";
pub const CONFIG_VARIABLE: &str = "HIGHWATER_COMMAND_CONFIG";

/// Addresses or URLs, separated by commas. They are displayed without a login that they may contain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Addresses(pub String);

/// A host and a port, spelt so that they can be compared.
type Address<'a> = (String, &'a str);

impl Addresses {
    fn bare(&self) -> impl Iterator<Item = &str> {
        let entries = self.0.split(',').map(str::trim);
        entries.filter(|entry| !entry.is_empty()).map(|entry| {
            let entry = entry.split_once("://").map_or(entry, |(_, rest)| rest);
            let entry = entry.rsplit_once('@').map_or(entry, |(_, rest)| rest);
            entry.split_once('/').map_or(entry, |(front, _)| front)
        })
    }

    fn set(&self) -> BTreeSet<Address<'_>> {
        self.bare().map(address).collect()
    }

    fn are_https(&self) -> bool {
        (self.0.split(',')).all(|url| url.trim().starts_with("https://"))
    }
}

fn address(entry: &str) -> Address<'_> {
    // librdkafka's files may leave out Kafka's port.
    let (host, port) = entry.rsplit_once(':').unwrap_or((entry, "9092"));
    match host.to_ascii_lowercase() {
        host if host == "localhost" => ("127.0.0.1".to_owned(), port),
        host => (host, port),
    }
}

impl fmt::Display for Addresses {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&Vec::from_iter(self.bare()).join(","))
    }
}

/// What options, or a layer of client properties, say about where to connect.
#[derive(Debug, Default)]
pub struct Named {
    pub servers: Option<(Endpoint, Addresses)>,
    pub registry: Option<Addresses>,
}

impl Named {
    fn addresses(&self) -> Option<&Addresses> {
        self.servers.as_ref().map(|(_, addresses)| addresses)
    }
}

/// Everything that names servers to a command.
#[derive(Debug, Default)]
pub struct Sources {
    pub(super) style: Style,
    /// `-b`, `--bootstrap-controller` and `--registry`.
    pub options: Named,
    /// `-X`.
    pub(super) properties: Named,
    /// The file of `-F`, or else of [`CONFIG_VARIABLE`].
    pub(super) file: Named,
    pub(super) is_file_of_variable: bool,
    /// [`SERVER_VARIABLE`].
    pub(super) variable: Option<Addresses>,
}

impl Sources {
    /// The servers to connect to; `None` stands for `LOCAL_BROKER`.
    ///
    /// # Errors
    /// When the properties and the variable may mean different clusters, and no option decides.
    pub fn servers(&self) -> Result<Option<(Endpoint, Addresses)>> {
        if self.options.servers.is_some() {
            return Ok(self.options.servers.clone());
        }
        let of_properties = self.properties.servers.as_ref();
        match (of_properties.or(self.file.servers.as_ref()), &self.variable) {
            (Some((_, named)), Some(variable)) if named.set().is_disjoint(&variable.set()) => {
                bail!(
                    "The client properties name {named}, but {SERVER_VARIABLE} names {variable}. Choose the cluster with -b."
                )
            }
            (_, Some(variable)) => Ok(Some((Endpoint::Brokers, variable.clone()))),
            (Some((Endpoint::Brokers, named)), None)
                if named.set() == [address(LOCAL_BROKER)].into() =>
            {
                Ok(None)
            }
            (named, None) => Ok(named.cloned()),
        }
    }

    /// The registry that is named.
    ///
    /// # Errors
    /// When only a file names it, and the command line or the variable may mean another cluster than that file.
    pub(super) fn registry(&self) -> Result<Option<&Addresses>> {
        if let Some(given) = self.given_registry() {
            return Ok(Some(given));
        }
        self.servers()?;
        if let (Some(registry), Some(given)) = (&self.file.registry, self.given_servers())
            && (self.is_file_of_variable || self.file.servers.is_some())
            && self.servers_of_file().is_disjoint(&given.set())
        {
            bail!(
                "The client properties name the registry {registry}, which may not be that of {given}. Name the registry with --registry URL, in place of the brokers."
            );
        }
        Ok(self.file.registry.as_ref())
    }

    /// What the command line names that the file is not meant for, if that is the file of [`CONFIG_VARIABLE`].
    pub(super) fn strangers(&self) -> Option<&Addresses> {
        let own = self.servers_of_file();
        let servers = self.given_servers().filter(|named| match self.style {
            Style::Short => !own.is_empty() && own.is_disjoint(&named.set()),
            // Scripts that were written for Kafka's tools expect no login or group that they have not passed.
            Style::Kafka => true,
        });
        let registry = self.given_registry().filter(|named| {
            let is_beside = |servers: &BTreeSet<Address<'_>>| {
                let mut hosts = named.set().into_iter().map(|(host, _)| host);
                hosts.any(|host| servers.iter().any(|(server, _)| *server == host))
            };
            match &self.file.registry {
                Some(of_file) => {
                    of_file.set().is_disjoint(&named.set())
                        || (of_file.are_https() && !named.are_https())
                }
                None if own.is_empty() => {
                    !named.are_https() && !is_beside(&[address(LOCAL_BROKER)].into())
                }
                None => !is_beside(&own),
            }
        });
        servers.or(registry)
    }

    fn given_servers(&self) -> Option<&Addresses> {
        self.options.addresses().or(self.properties.addresses())
    }

    fn given_registry(&self) -> Option<&Addresses> {
        (self.options.registry.as_ref()).or(self.properties.registry.as_ref())
    }

    /// The servers that the file names, and those of the variable unless the file contradicts it.
    fn servers_of_file(&self) -> BTreeSet<Address<'_>> {
        let [mut own, of_variable] = [self.file.addresses(), self.variable.as_ref()]
            .map(|named| named.map(Addresses::set).unwrap_or_default());
        if own.is_empty() || !own.is_disjoint(&of_variable) {
            own.extend(of_variable);
        }
        own
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `line` has words such as `b=a:1`, which say what each source names.
    fn sources(line: &str) -> Sources {
        let of = |source: &str| {
            let mut words = line.split(' ').filter_map(|word| word.split_once('='));
            let (_, list) = words.find(|(name, _)| *name == source)?;
            Some(Addresses(list.to_owned()))
        };
        let named = |servers, registry| Named {
            servers: of(servers).map(|list| (Endpoint::Brokers, list)),
            registry: of(registry),
        };
        Sources {
            style: Style::Short,
            options: named("b", "r"),
            properties: named("X", "X.url"),
            file: named("file", "file.url"),
            is_file_of_variable: of("F").is_none(),
            variable: of("variable"),
        }
    }

    #[test]
    fn an_option_wins_and_properties_replace_only_the_default() {
        for (line, expected) in [
            ("", None),
            ("b=a:1 X=b:1 file=c:1 variable=d:1", Some("a:1")),
            ("X=b:1 file=c:1", Some("b:1")),
            ("file=c:1", Some("c:1")),
            ("file=localhost", None),
            ("X=d:1 file=c:1 variable=d:1", Some("d:1")),
            ("file=c:1,SSL://D:1 variable=d:1,e:1", Some("d:1,e:1")),
            ("file=localhost:1 variable=127.0.0.1:1", Some("127.0.0.1:1")),
        ] {
            let servers = sources(line).servers().unwrap();
            assert_eq!(servers.map(|(_, it)| it.0).as_deref(), expected, "{line}");
        }
    }

    #[test]
    fn a_contradiction_names_both_sides_without_a_login() {
        for line in [
            "file=me:secret@c:1 variable=c:2",
            "X=c:1 file=c:2 variable=c:2",
        ] {
            assert_eq!(
                sources(line).servers().unwrap_err().to_string(),
                "The client properties name c:1, but HIGHWATER_BOOTSTRAP_SERVER names c:2. Choose the cluster with -b."
            );
        }
    }

    #[test]
    fn the_file_goes_only_to_its_own_servers() {
        // Whether a short command, and one of Kafka's tools, uses the file.
        for (line, expected) in [
            ("file=a:1", [true, true]),
            ("b=a:1", [true, false]),
            ("b=a:1 file=a:1,b:1", [true, false]),
            ("b=a:1,b:1 file=a:1", [true, false]),
            ("b=a:1 variable=a:1", [true, false]),
            ("b=b:1 file=a:1 variable=a:1,b:1", [true, false]),
            ("b=a:1 file=a:1 variable=b:1", [true, false]),
            ("b=b:1 file=a:1 variable=b:1", [false, false]),
            ("b=a:2 file=a:1", [false, false]),
            ("b=b:1 variable=a:1", [false, false]),
            ("X=b:1 file=a:1", [false, false]),
            ("b=b:1 X=a:1 file=a:1", [false, false]),
        ] {
            let used = [Style::Short, Style::Kafka].map(|style| {
                let sources = Sources {
                    style,
                    ..sources(line)
                };
                sources.strangers().is_none()
            });
            assert_eq!(used, expected, "{line}");
        }
    }

    #[test]
    fn a_files_registry_counts_only_for_its_own_servers() {
        for (line, expected) in [
            ("", Some("r:1")),
            ("b=a:1 file=a:1", Some("r:1")),
            ("b=a:1 F=given", Some("r:1")),
            ("b=a:1 F=given variable=b:1", Some("r:1")),
            ("b=b:1 X.url=r:2 file=a:1", Some("r:2")),
            ("r=r:2 file=a:1 variable=b:1", Some("r:2")),
        ] {
            let sources = sources(&format!("{line} file.url=r:1"));
            let registry = sources.registry().unwrap();
            assert_eq!(registry.map(|it| &*it.0), expected, "{line}");
        }
        for line in [
            "b=a:1",
            "b=b:1 file=a:1 F=given",
            "X=b:1 file=a:1 F=given",
            "file=a:1 variable=b:1",
        ] {
            let doubtful = sources(&format!("{line} file.url=r:1"));
            assert!(doubtful.registry().is_err(), "{line}");
        }
    }

    #[test]
    fn the_file_goes_only_to_its_own_registry() {
        for (line, is_used) in [
            ("r=https://r:1", true),
            ("r=http://localhost:1", true),
            ("r=http://r:1", false),
            ("r=http://r:1/ file.url=http://r:1 file=a:1", true),
            ("r=http://r:2 file.url=http://r:1", false),
            ("r=http://r:1 file.url=https://r:1", false),
            ("X.url=http://r:2 file.url=http://r:1", false),
            ("r=https://a:2 variable=a:1", true),
            ("r=https://r:2 variable=a:1", false),
        ] {
            assert_eq!(sources(line).strangers().is_none(), is_used, "{line}");
        }
    }
}

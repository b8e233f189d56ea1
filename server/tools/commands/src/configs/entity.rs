//! Selects the entity whose settings are described or altered.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use highwater_cluster::quotas::{CLIENT_ID, IP, USER};
use highwater_cluster_client::admin::ResourceType;

use super::arguments::{Action, EntityOptions};

/// A kind of resource with settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EntityType {
    Topics,
    Brokers,
    BrokerLoggers,
    ClientMetrics,
    Groups,
}

impl EntityType {
    const ALL: [EntityType; 5] = [
        EntityType::Topics,
        EntityType::Brokers,
        EntityType::BrokerLoggers,
        EntityType::ClientMetrics,
        EntityType::Groups,
    ];

    /// The type's name in `--entity-type`.
    pub(super) fn name(self) -> &'static str {
        match self {
            EntityType::Topics => "topics",
            EntityType::Brokers => "brokers",
            EntityType::BrokerLoggers => "broker-loggers",
            EntityType::ClientMetrics => "client-metrics",
            EntityType::Groups => "groups",
        }
    }

    /// The type's name in the singular.
    pub(super) fn singular(self) -> &'static str {
        singular(self.name())
    }

    /// The resource type in the protocol.
    pub(super) fn resource_type(self) -> ResourceType {
        match self {
            EntityType::Topics => ResourceType::Topic,
            EntityType::Brokers => ResourceType::Broker,
            EntityType::BrokerLoggers => ResourceType::BrokerLogger,
            EntityType::ClientMetrics => ResourceType::ClientMetrics,
            EntityType::Groups => ResourceType::Group,
        }
    }
}

/// A resource type and name. No name means all resources of the type, and the empty name means the broker defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entity {
    pub(super) kind: EntityType,
    pub(super) name: Option<String>,
}

/// The name of an entity type without its last letter.
pub(super) fn singular(name: &str) -> &str {
    &name[..name.len() - 1]
}

/// A kind of client, which has quotas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientType {
    Users,
    Clients,
    Ips,
}

impl ClientType {
    fn from_name(name: &str) -> Option<Self> {
        let mut all = [Self::Users, Self::Clients, Self::Ips].into_iter();
        all.find(|kind| kind.name() == name)
    }

    /// The type's name in `--entity-type`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Users => "users",
            Self::Clients => "clients",
            Self::Ips => "ips",
        }
    }

    /// The entity type's name in the protocol.
    pub(super) fn entity_type(self) -> &'static str {
        match self {
            Self::Users => USER,
            Self::Clients => CLIENT_ID,
            Self::Ips => IP,
        }
    }
}

/// A client type and name. No name means all clients of the type, and the empty name means their default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Client {
    pub(super) kind: ClientType,
    pub(super) name: Option<String>,
}

/// The resource or the clients whose settings are meant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Whose {
    Resource(Entity),
    /// One quota entity, or the combination of a user and a client id.
    Clients(Vec<Client>),
}

const NAME_OR_DEFAULT: &str = "An entity-name or default entity must be specified with --alter of users, clients, brokers or ips";

/// Finds the entity that the options select.
///
/// # Errors
/// With Kafka's message, when the options are incomplete or conflict.
pub(super) fn choose(options: &EntityOptions, action: Action) -> Result<Whose> {
    let (types, names) = chosen(options)?;
    let clients: Option<Vec<_>> = types
        .iter()
        .map(|name| ClientType::from_name(name))
        .collect();
    match (&types[..], clients) {
        ([], _) => bail!("At least one entity type must be specified"),
        ([kind], None) => {
            let is_default = options.names.0.iter().any(String::is_empty);
            let name = names.into_iter().next();
            resource(parse_type(kind)?, name, is_default, action).map(Whose::Resource)
        }
        (_, Some(kinds)) if kinds.len() == 1 || !kinds.contains(&ClientType::Ips) => {
            named_clients(kinds, names, action).map(Whose::Clients)
        }
        _ => bail!("Only 'users' and 'clients' entity types may be specified together"),
    }
}

fn named_clients(
    kinds: Vec<ClientType>,
    names: Vec<String>,
    action: Action,
) -> Result<Vec<Client>> {
    match action {
        Action::Alter if names.is_empty() => bail!(NAME_OR_DEFAULT),
        Action::Alter if names.len() != kinds.len() => {
            bail!("An entity name must be specified for every entity type")
        }
        _ if names.len() > kinds.len() => {
            bail!("More entity names specified than entity types")
        }
        _ => {
            let mut names = names.into_iter();
            let named = |kind| Client {
                kind,
                name: names.next(),
            };
            Ok(kinds.into_iter().map(named).collect())
        }
    }
}

fn resource(
    kind: EntityType,
    name: Option<String>,
    is_default: bool,
    action: Action,
) -> Result<Entity> {
    use EntityType::{BrokerLoggers, Brokers};
    let (of, text) = (kind.name(), name.as_deref().unwrap_or_default());
    if matches!(kind, Brokers | BrokerLoggers) && !text.is_empty() && text.parse::<i32>().is_err() {
        bail!("The entity name for {of} must be a valid integer broker id, but it is: {text}");
    }
    match (action, kind) {
        (Action::Alter, Brokers) if name.is_none() => bail!(NAME_OR_DEFAULT),
        (_, Brokers) => {}
        (Action::Describe, _) if is_default => {
            bail!("--entity-default must not be specified with --describe of {of}")
        }
        (Action::Describe, BrokerLoggers) if text.is_empty() => {
            bail!("An entity name must be specified with --describe of {of}")
        }
        (Action::Alter, _) if text.is_empty() => {
            bail!("An entity name must be specified with --alter of {of}")
        }
        _ => {}
    }
    Ok(Entity { kind, name })
}

/// Types and names, from the general options or those of one type.
fn chosen(options: &EntityOptions) -> Result<(Vec<String>, Vec<String>)> {
    let named = [
        ("topics", &options.topic),
        ("clients", &options.client),
        ("users", &options.user),
        ("brokers", &options.broker),
        ("broker-loggers", &options.broker_logger),
        ("ips", &options.ip),
        ("client-metrics", &options.client_metrics),
        ("groups", &options.group),
    ];
    let defaults = [
        ("clients", options.client_defaults),
        ("users", options.user_defaults),
        ("brokers", options.broker_defaults),
        ("ips", options.ip_defaults),
    ];
    let named = named
        .into_iter()
        .filter_map(|(kind, name)| Some((kind.to_owned(), name.clone()?)));
    let defaults = defaults.into_iter().filter(|(_, is_set)| *is_set);
    let special: Vec<_> = named
        .chain(defaults.map(|(kind, _)| (kind.to_owned(), String::new())))
        .collect();
    let is_general = !options.entity_type.is_empty() || !options.names.0.is_empty();
    let mut seen = BTreeSet::new();
    let of_flags = special.iter().map(|(kind, _)| kind);
    for kind in options.entity_type.iter().chain(of_flags) {
        ensure!(
            seen.insert(kind),
            "Duplicate entity type(s) specified: {kind}"
        );
    }
    if is_general && !special.is_empty() {
        bail!(
            "--entity-{{type,name,default}} should not be used in conjunction with specific entity flags"
        );
    }
    Ok(if is_general {
        (options.entity_type.clone(), options.names.0.clone())
    } else {
        special.into_iter().unzip()
    })
}

fn parse_type(name: &str) -> Result<EntityType> {
    let mut types = EntityType::ALL.into_iter();
    types.find(|kind| kind.name() == name).with_context(|| {
        format!(
            "Invalid entity type {name}, the entity type must be one of broker-loggers, topics, clients, users, \
             brokers, ips, client-metrics, groups with a --bootstrap-server or --bootstrap-controller argument"
        )
    })
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn whose(line: &str, action: Action) -> Result<Whose, String> {
        choose(&options::parse(line).expect("parses"), action).map_err(|error| error.to_string())
    }

    fn chosen(line: &str, action: Action) -> Result<(EntityType, Option<String>), String> {
        match whose(line, action)? {
            Whose::Resource(entity) => Ok((entity.kind, entity.name)),
            clients => panic!("{clients:?}"),
        }
    }

    #[test]
    fn names_and_defaults_belong_to_the_types_in_their_order() {
        for (line, user, client) in [
            (
                "--entity-type users --entity-type clients --entity-default --entity-name c",
                Some(""),
                Some("c"),
            ),
            (
                "--entity-type users --entity-name u --entity-type clients --entity-default",
                Some("u"),
                Some(""),
            ),
            (
                "--entity-type users --entity-default --entity-type clients --entity-default",
                Some(""),
                Some(""),
            ),
            (
                "--entity-type users --entity-name u --entity-type clients",
                Some("u"),
                None,
            ),
            ("--client-defaults --user u", Some("u"), Some("")),
        ] {
            let expected = [(ClientType::Users, user), (ClientType::Clients, client)];
            let expected = expected.map(|(kind, name)| Client {
                kind,
                name: name.map(str::to_owned),
            });
            assert_eq!(
                whose(line, Action::Describe),
                Ok(Whose::Clients(expected.into())),
                "{line}"
            );
        }
    }

    #[test]
    fn an_entity_has_a_type_and_perhaps_a_name() {
        use Action::{Alter, Describe};
        use EntityType::{Brokers, Groups, Topics};
        let name = |name: &str| Some(name.to_owned());
        let topic = Ok((Topics, name("t")));
        assert_eq!(chosen("--topic t", Describe), topic);
        assert_eq!(chosen("--entity-type topics --entity-name t", Alter), topic);
        assert_eq!(chosen("--entity-type topics", Describe), Ok((Topics, None)));
        assert_eq!(chosen("--broker-defaults", Alter), Ok((Brokers, name(""))));
        let line = "--entity-type brokers --entity-default";
        assert_eq!(chosen(line, Describe), Ok((Brokers, name(""))));
        assert_eq!(chosen("--group g", Describe), Ok((Groups, name("g"))));
        assert_eq!(Topics.singular(), "topic");
    }

    #[test]
    fn what_contradicts_or_is_missing_is_refused() {
        use Action::{Alter, Describe};
        for (line, action, text) in [
            ("", Describe, "At least one entity type must be specified"),
            (
                "--topic t --broker 1",
                Describe,
                "Only 'users' and 'clients'",
            ),
            (
                "--topic t --entity-type topics",
                Describe,
                "Duplicate entity type(s) specified: topics",
            ),
            (
                "--topic t --entity-default",
                Describe,
                "--entity-{type,name,default} should not",
            ),
            (
                "--broker x",
                Describe,
                "The entity name for brokers must be a valid integer broker id",
            ),
            (
                "--entity-type broker-loggers",
                Describe,
                "An entity name must be specified with --describe",
            ),
            (
                "--entity-type topics --entity-default",
                Describe,
                "--entity-default must not be specified",
            ),
            (
                "--entity-type topics",
                Alter,
                "An entity name must be specified with --alter of topics",
            ),
            (
                "--entity-type brokers",
                Alter,
                "An entity-name or default entity must be specified",
            ),
            ("--entity-type nope", Describe, "Invalid entity type nope"),
            (
                "--client c --ip 127.0.0.1",
                Describe,
                "Only 'users' and 'clients'",
            ),
        ] {
            let error = chosen(line, action).expect_err(line);
            assert!(error.starts_with(text), "{line}: {error}");
        }
    }
}

use super::*;
use crate::StaticConfig;

const ON: &str = "schema.registry.listeners=:1";
const AUTHORIZER: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The registry's values and the warnings of a startup with these entries.
fn start(given: &str) -> Result<(SchemaRegistryConfig, Vec<String>), ConfigError> {
    let entries = given.split_whitespace();
    let given = StaticConfig::from_entries(entries.map(|it| it.split_once('=').unwrap()))?;
    let config = BrokerConfig::from_static(&given)?;
    let warnings = given.check_protection(&config)?;
    Ok((config.schema_registry, warnings))
}

#[test]
fn it_is_off_by_default_and_with_empty_values() {
    for given in [
        "",
        "schema.registry.listeners= schema.registry.principal=",
        "schema.registry.password=",
    ] {
        let (registry, warnings) = start(&format!("{AUTHORIZER} {given}")).unwrap();
        assert_eq!((registry.listeners, warnings), (vec![], vec![]));
        assert_eq!((registry.principal, registry.max_bytes), (None, None));
    }
    for idle in [
        "principal=User:r",
        "max.bytes=7",
        "username=u",
        "password=p",
    ] {
        let (_, warnings) = start(&format!("schema.registry.{idle}")).unwrap();
        assert!(warnings[0].contains("no effect without schema.registry.listeners"));
    }
}

#[test]
fn it_takes_the_login_and_the_keystore_of_an_http_port_that_is_off() {
    let (registry, warnings) = start(&format!(
        "{ON},https://[::1]:2 {AUTHORIZER} schema.registry.principal=User:r \
         schema.registry.max.bytes=7 http.password=p http.ssl.keystore.location=k"
    ))
    .unwrap();
    let addresses = registry.listeners.iter().map(|it| (&*it.host, it.port));
    assert!(addresses.eq([("", 1), ("::1", 2)]));
    assert_eq!((registry.https, registry.max_bytes), (vec![1], Some(7)));
    assert_eq!(registry.principal.unwrap(), "User:r");
    assert!(matches!(&warnings[..], [only] if only.contains(PASSWORD)));
}

#[test]
fn a_registry_that_would_not_work_as_configured_is_refused() {
    let nameless = format!("{AUTHORIZER} schema.registry.principal=r");
    let controller = "process.roles=controller listeners=C://h:2 controller.listener.names=C \
                      controller.quorum.voters=1@h:2";
    for (given, reason) in [
        (AUTHORIZER, "needs schema.registry.principal"),
        (&nameless, "User:NAME is expected"),
        (controller, "schema.registry.listeners only on brokers"),
        ("schema.registry.principal=User:r", "restricts nothing"),
        ("schema.registry.listeners=8081", "host:port is expected"),
        ("schema.registry.max.bytes=0", "schema.registry.max.bytes"),
        (
            "schema.registry.pasword=p",
            "write schema.registry.password",
        ),
        ("schema.registry.password=", "empty or missing"),
        ("schema.registry.password=${env:UNSET}", "unresolved"),
        ("schema.registry.compatibility.level=FUL", "FULL_TRANSITIVE"),
        ("http.pasword=p", "write http.password instead"),
    ] {
        let error = start(&format!("{ON} {given}")).unwrap_err().to_string();
        assert!(error.contains(reason), "{given}: {error}");
    }
}

#[test]
fn its_own_password_must_differ_from_the_consoles() {
    for (password, warns) in [("s3cret", false), ("admins", true)] {
        let given = format!("{ON} http.password=admins {PASSWORD}={password}");
        let (registry, warnings) = start(&given).unwrap();
        assert!(!format!("{registry:?}").contains(password));
        assert_eq!(registry.login, Some(format!("registry:{password}")));
        assert_eq!(warnings.len(), usize::from(warns));
    }
}

#[test]
fn confluents_variables_are_honoured_or_named_and_open_no_port() {
    let variables = [
        ("SCHEMA_REGISTRY_LISTENERS", "http://0.0.0.0:8081"),
        ("SCHEMA_REGISTRY_SCHEMA_COMPATIBILITY_LEVEL", "FULL"),
        ("SCHEMA_REGISTRY_SERVICE_HOST", "192.0.2.1"),
    ];
    for (overrides, level, named) in [
        (vec![], None, 2),
        (vec![ON.to_owned()], Some("FULL"), 1),
        (
            vec![ON.to_owned(), format!("{LEVEL}=NONE")],
            Some("NONE"),
            2,
        ),
    ] {
        let environment = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let given = StaticConfig::load(None, environment, &overrides).unwrap();
        let config = BrokerConfig::from_static(&given).unwrap();
        let registry = &config.schema_registry;
        assert_eq!(registry.listeners.is_empty(), overrides.is_empty());
        assert_eq!(registry.compatibility_level.as_deref(), level);
        let warnings = given.check_protection(&config).unwrap();
        let names = warnings.iter().map(|it| it.split(' ').next().unwrap());
        assert!(
            names.eq(variables[..named].iter().map(|it| it.0)),
            "{warnings:?}"
        );
    }
}

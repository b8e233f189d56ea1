//! The names of the variables of Bitnami's image that set no key of the same name.

pub(crate) const MOUNTED_VARIABLE: &str = "KAFKA_MOUNTED_CONF_DIR";
pub(crate) const TLS_CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
pub(crate) const TLS_TYPE: &str = "KAFKA_TLS_TYPE";
pub(crate) const TRUST_STORE: &str = "KAFKA_TLS_TRUSTSTORE_FILE";
pub(crate) const STORE_PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
pub(crate) const USERS: &str = "KAFKA_CLIENT_USERS";
pub(crate) const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
pub(crate) const ALLOW_PLAINTEXT: &str = "ALLOW_PLAINTEXT_LISTENER";
pub(crate) const MECHANISMS_FILE: &str = "KAFKA_CFG_SASL_ENABLED_MECHANISMS_FILE";

/// Who a node logs in as.
pub(crate) struct Role {
    pub(crate) user: &'static str,
    pub(crate) default_user: &'static str,
    pub(crate) password: &'static str,
    pub(crate) mechanism_key: &'static str,
}

pub(crate) const BROKER: Role = Role {
    user: "KAFKA_INTER_BROKER_USER",
    default_user: "user",
    password: "KAFKA_INTER_BROKER_PASSWORD",
    mechanism_key: "sasl.mechanism.inter.broker.protocol",
};
pub(crate) const CONTROLLER: Role = Role {
    user: "KAFKA_CONTROLLER_USER",
    default_user: "controller_user",
    password: "KAFKA_CONTROLLER_PASSWORD",
    mechanism_key: "sasl.mechanism.controller.protocol",
};

/// Older names, which win.
pub(crate) const ALIASES: [(&str, &str); 2] = [
    ("KAFKA_BROKER_USER", USERS),
    ("KAFKA_BROKER_PASSWORD", PASSWORDS),
];

/// The variables that are read here. Each may also be given as `NAME_FILE`.
pub(crate) const VARIABLES: [&str; 11] = [
    MOUNTED_VARIABLE,
    TLS_CLIENT_AUTH,
    TLS_TYPE,
    TRUST_STORE,
    STORE_PASSWORD,
    USERS,
    PASSWORDS,
    BROKER.user,
    BROKER.password,
    CONTROLLER.user,
    CONTROLLER.password,
];

/// Whether a variable is read here, and so is not the name of a key.
pub(crate) fn is_variable(name: &str) -> bool {
    VARIABLES.contains(&name)
        || (name.strip_suffix("_FILE")).is_some_and(|name| VARIABLES.contains(&name))
        || ALIASES.iter().any(|(alias, _)| *alias == name)
        || listener_of(name).is_some()
        || name == MECHANISMS_FILE
}

/// `X` of `KAFKA_TLS_X_CLIENT_AUTH`.
pub(crate) fn listener_of(variable: &str) -> Option<&str> {
    variable
        .strip_prefix("KAFKA_TLS_")?
        .strip_suffix("_CLIENT_AUTH")
}

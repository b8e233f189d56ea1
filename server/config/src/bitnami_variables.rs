//! The variables of Bitnami's image that set no key of the same name, and those that name a file or a command in
//! place of a value.

use std::path::Path;
use std::process::{Command, Stdio};

use crate::error::ConfigError;
use crate::layers::Entries;
use crate::text::read_text;

pub(crate) const MOUNTED_VARIABLE: &str = "KAFKA_MOUNTED_CONF_DIR";
pub(crate) const TLS_CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
pub(crate) const TLS_TYPE: &str = "KAFKA_TLS_TYPE";
pub(crate) const TRUST_STORE: &str = "KAFKA_TLS_TRUSTSTORE_FILE";
pub(crate) const STORE_PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
pub(crate) const USERS: &str = "KAFKA_CLIENT_USERS";
pub(crate) const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
pub(crate) const ALLOW_PLAINTEXT: &str = "ALLOW_PLAINTEXT_LISTENER";

/// The variables that say as whom a node logs in.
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

/// Older names of variables, which take precedence over the current ones.
pub(crate) const ALIASES: [(&str, &str); 2] = [
    ("KAFKA_BROKER_USER", USERS),
    ("KAFKA_BROKER_PASSWORD", PASSWORDS),
];

/// The variables that are read by name. Each may also be given as `NAME_FILE`.
const VARIABLES: [&str; 16] = [
    "KAFKA_CLUSTER_ID",
    "KAFKA_KRAFT_CLUSTER_ID",
    "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_KRAFT_VERSION",
    "KAFKA_SKIP_KRAFT_STORAGE_INIT",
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

/// The other variables that may be given as `NAME_FILE`.
const ALSO_FROM_FILES: [&str; 4] = [
    "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
    "KAFKA_CFG_SASL_ENABLED_MECHANISMS",
    "KAFKA_HEAP_OPTS",
    "JAVA_TOOL_OPTIONS",
];

/// The variables whose value may come from an empty file.
const MAY_BE_EMPTY: [&str; 3] = [
    "KAFKA_HEAP_OPTS",
    "JAVA_TOOL_OPTIONS",
    "KAFKA_INITIAL_CONTROLLERS",
];

/// Variables with a command for the shell, and the variable that gets its output.
const COMMANDS: [(&str, &str); 4] = [
    ("KAFKA_NODE_ID_COMMAND", "KAFKA_CFG_NODE_ID"),
    (
        "KAFKA_INITIAL_CONTROLLERS_COMMAND",
        "KAFKA_INITIAL_CONTROLLERS",
    ),
    (
        "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND",
        "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS",
    ),
    (
        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND",
        "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
    ),
];

/// Whether a variable is read here, and so is not the name of a key.
pub(crate) fn is_variable(name: &str) -> bool {
    let is_of_file = |name: &str| VARIABLES.contains(&name) || ALSO_FROM_FILES.contains(&name);
    VARIABLES.contains(&name)
        || name.strip_suffix("_FILE").is_some_and(is_of_file)
        || ALIASES.iter().any(|(alias, _)| *alias == name)
        || listener_of(name).is_some()
}

/// Replaces each `NAME_FILE` by `NAME` with the text of that file.
pub(crate) fn read_files(variables: &mut Entries) -> Result<(), ConfigError> {
    for name in VARIABLES.into_iter().chain(ALSO_FROM_FILES) {
        if let Some(path) = variables
            .remove(&format!("{name}_FILE"))
            .filter(|it| !it.is_empty())
        {
            // People write the password itself there, so the error does not show the path.
            let text = read_text(Path::new(&path)).ok();
            let text = text.map(|text| text.trim_end_matches(['\r', '\n']).to_owned());
            // An empty secret or demand would leave the node open.
            let may_be_empty = MAY_BE_EMPTY.contains(&name);
            let text = text
                .filter(|text| may_be_empty || !text.is_empty())
                .ok_or_else(|| {
                    ConfigError::Conflict(format!(
                        "{name}_FILE must name a readable file that is not empty"
                    ))
                })?;
            variables.insert(name.to_owned(), text);
        }
    }
    Ok(())
}

/// Replaces each of [`COMMANDS`] by the variable that gets its output.
pub(crate) fn run_commands(variables: &mut Entries) -> Result<(), ConfigError> {
    for (name, target) in COMMANDS {
        let Some(command) = variables.remove(name).filter(|it| !it.is_empty()) else {
            continue;
        };
        let failed = |reason: String| ConfigError::Conflict(format!("{name}: {reason}"));
        let output = Command::new("sh")
            .args(["-c", &command])
            .stderr(Stdio::inherit())
            .output();
        let output = output.map_err(|error| failed(format!("cannot run sh: {error}")))?;
        let value = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        if !output.status.success() {
            return Err(failed(format!("the command failed, {}", output.status)));
        }
        // Without it every node would have the default.
        if value.is_empty() && target == "KAFKA_CFG_NODE_ID" {
            return Err(failed("the command printed no id".to_owned()));
        }
        variables.insert(target.to_owned(), value);
    }
    Ok(())
}

/// `X` of `KAFKA_TLS_X_CLIENT_AUTH`.
pub(crate) fn listener_of(variable: &str) -> Option<&str> {
    variable
        .strip_prefix("KAFKA_TLS_")?
        .strip_suffix("_CLIENT_AUTH")
}

/// Whether Bitnami's image takes this value of a variable for yes.
pub fn is_yes(value: &str) -> bool {
    ["yes", "true", "1"]
        .iter()
        .any(|yes| value.eq_ignore_ascii_case(yes))
}

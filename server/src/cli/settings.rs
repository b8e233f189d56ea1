//! Where the configuration of a node comes from: the arguments that `start` and `health` share.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use clap::Args;
use highwater_assembly::PORT_KEYS;
use highwater_config::{
    ConfigError, ConfigNotice, DynamicConfig, Origin, Sources, VARIABLE_PREFIX, container_file,
    environment_properties, other_container_file,
};

use super::shortcuts::{Shortcuts, is_among};
use super::wrong_arguments::speaks_of_secrets;

/// What a configuration is read from.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct SettingsArguments {
    /// Properties file, as for Apache Kafka; without one, the defaults apply
    #[arg(value_name = "SERVER.PROPERTIES")]
    pub(super) file: Option<PathBuf>,

    /// Set a configuration key; takes precedence over the environment (KAFKA_NODE_ID and so on) and the file
    #[arg(long = "override", value_name = "KEY=VALUE")]
    pub(super) overrides: Vec<String>,

    #[command(flatten)]
    shortcuts: Shortcuts,

    /// Use defaults for a container: read a server.properties mounted in /mnt/shared/config or /etc/highwater, keep
    /// data in /var/lib/highwater, and listen on all interfaces
    #[arg(long)]
    pub(super) container: bool,

    /// Variables set neither keys nor the cluster id.
    #[arg(skip)]
    pub(super) without_variables: bool,
}

impl SettingsArguments {
    /// The settings as Kafka's scripts read them. Run books use variables such as `KAFKA_LOG_DIR` for their own ends.
    pub(super) fn of_script(file: PathBuf, overrides: Vec<String>) -> Self {
        Self {
            file: Some(file),
            overrides,
            without_variables: true,
            ..Self::default()
        }
    }

    /// The configuration that these arguments and the variables of the environment make.
    pub(super) fn load(
        &self,
        variables: impl Iterator<Item = (OsString, OsString)>,
    ) -> anyhow::Result<DynamicConfig> {
        self.read(variables)?.config()
    }

    /// Reads the file, the variables of the environment and the arguments.
    pub(super) fn read(
        &self,
        variables: impl Iterator<Item = (OsString, OsString)>,
    ) -> anyhow::Result<Settings> {
        let variables = text_variables(variables)?;
        let mut file = self.file.clone();
        if self.container && file.is_none() {
            let root = Path::new("/");
            file = container_file(root)?.or(other_container_file(root, &variables)?);
        }
        // A blank after `password=` or within a password leaves the rest of it in this place.
        let is_stray = |file: &Path| {
            let text = file.to_string_lossy();
            let is_path = text.ends_with(".properties") || file.parent().is_some_and(Path::is_dir);
            !file.exists() && (!is_path || text.contains('='))
        };
        anyhow::ensure!(
            !(file.as_deref().is_some_and(is_stray) && speaks_of_secrets(std::env::args_os())),
            "an argument was read as the name of the configuration file, but no such file exists: a value with \
             spaces needs quotes"
        );
        let origin = if self.container {
            Origin::Container
        } else if self.without_variables {
            Origin::Script
        } else {
            Origin::Process
        };
        let mut sources =
            Sources::read(origin, file.as_deref(), variables.clone(), &self.overrides)?;
        let port_keys = Vec::from_iter(PORT_KEYS.into_iter().filter(|key| sources.has(key)));
        let notice = self
            .shortcuts
            .apply(&mut sources, &self.overrides, self.container)?;
        Ok(Settings {
            has_console_flag: self.shortcuts.console.is_some(),
            sources,
            port_keys,
            notices: Vec::from_iter(notice),
            overrides: self.overrides.clone(),
            variables: if self.without_variables {
                Vec::new()
            } else {
                variables
            },
        })
    }
}

/// The entries of a node, to which a command may add its own.
pub(super) struct Settings {
    pub(super) sources: Sources,
    /// What is to be said about the arguments, besides what the configuration says about the entries.
    pub(super) notices: Vec<ConfigNotice>,
    /// Those of [`PORT_KEYS`] that were set before any flag added its entries.
    pub(super) port_keys: Vec<&'static str>,
    has_console_flag: bool,
    overrides: Vec<String>,
    /// The environment variables that may set keys.
    variables: Vec<(String, String)>,
}

impl Settings {
    /// The configuration that the entries give. Where a variable is to blame for an error, the text names it.
    pub(super) fn config(&self) -> anyhow::Result<DynamicConfig> {
        let config = self.sources.config().and_then(|entries| {
            // Before the defaults are worked out, since some of them follow the memory.
            if let Some(bytes) = entries.given_memory() {
                highwater_host::system::GIVEN_MEMORY.get_or_init(|| bytes);
            }
            DynamicConfig::new(entries)
        });
        if config.is_err() {
            // A ZooKeeper broker's settings are often invalid here, and correcting them would not open its data.
            highwater_broker::log_dirs::refuse_unsupported(&self.sources.data_dirs())?;
        }
        let config = config.map_err(|error| match self.variable_to_blame(&error) {
            Some(variable) => anyhow::Error::new(error).context(variable),
            None => error.into(),
        })?;
        if self.has_console_flag {
            super::shortcuts::check_console(&config.current())?;
        }
        Ok(config)
    }

    /// The variable that gave the key of this error.
    fn variable_to_blame(&self, error: &ConfigError) -> Option<String> {
        let (ConfigError::InvalidValue { key: wrong, .. }
        | ConfigError::NotSupported { key: wrong, .. }) = error
        else {
            return None;
        };
        let sets_key = |variable: &&(String, String)| {
            environment_properties([(*variable).clone()])
                .iter()
                .any(|(key, _)| key == wrong)
        };
        // KAFKA_X wins over KAFKA_CFG_X.
        let setting = self.variables.iter().filter(sets_key);
        let (variable, _) = setting.min_by_key(|(name, _)| name.len())?;
        (!is_among(wrong, &self.overrides)).then(|| variable.clone())
    }
}

/// Whether a variable of this name gives a configuration key.
pub(super) fn is_config_variable(name: &OsStr) -> bool {
    name.as_encoded_bytes()
        .starts_with(VARIABLE_PREFIX.as_bytes())
}

/// The variables whose name is text; of those that give keys the value must be text too.
fn text_variables(
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<(String, String)>, ConfigError> {
    let mut texts = Vec::new();
    for (name, value) in variables {
        let is_config_variable = is_config_variable(&name);
        match (name.into_string(), value.into_string()) {
            (Ok(name), Ok(value)) => texts.push((name, value)),
            (Ok(name), Err(_)) if is_config_variable => {
                return Err(ConfigError::VariableIsNotText(name));
            }
            _ => {}
        }
    }
    Ok(texts)
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt as _;
    use std::sync::Arc;

    use clap::FromArgMatches as _;
    use highwater_config::BrokerConfig;

    use super::*;

    fn load(
        arguments: &SettingsArguments,
        variables: &[(&str, &[u8])],
    ) -> Result<Arc<BrokerConfig>, String> {
        let variables = variables
            .iter()
            .map(|(name, value)| (OsString::from(name), OsString::from_vec(value.to_vec())));
        let loaded = arguments.load(variables);
        loaded
            .map(|config| config.current())
            .map_err(|error| super::super::in_full(&error))
    }

    #[test]
    fn the_variable_with_a_wrong_value_is_named() {
        let mut arguments = SettingsArguments::default();
        let error = load(&arguments, &[("KAFKA_LISTENERS", b"9092")]).expect_err("no listener");
        assert!(
            error.starts_with("KAFKA_LISTENERS: invalid value '9092' for listeners: "),
            "{error}"
        );
        let error = load(&arguments, &[("KAFKA_NODE_ID", b"one")]).expect_err("no number");
        assert!(
            error.starts_with("KAFKA_NODE_ID: invalid value 'one' for node.id: "),
            "{error}"
        );
        arguments.overrides.push("node.id=two".to_owned());
        let error = load(&arguments, &[("KAFKA_NODE_ID", b"one")]).expect_err("no number");
        assert!(
            error.starts_with("invalid value 'two' for node.id: "),
            "{error}"
        );
    }

    #[test]
    fn an_override_that_loses_to_a_flag_is_named() {
        let command = SettingsArguments::augment_args(clap::Command::new("start"));
        let line = "start --data-dir a --override log.dirs=b".split(' ');
        let arguments = SettingsArguments::from_arg_matches(&command.get_matches_from(line));
        let settings = arguments
            .expect("parsed")
            .read([].into_iter())
            .expect("read");
        let text = "--override log.dirs has no effect together with --data-dir";
        assert_eq!(
            settings.notices,
            [ConfigNotice::Suspicious(text.to_owned())]
        );
    }

    #[test]
    fn the_registrys_flag_gives_a_listener_unless_there_is_one() {
        for (flags, expected) in [
            ("", "127.0.0.1:8081"),
            ("=9", "127.0.0.1:9"),
            (" --container", "0.0.0.0:8081"),
            (" --override schema.registry.listeners=", "127.0.0.1:8081"),
            (" --override schema.registry.listeners=h:1", "h:1"),
        ] {
            let command = SettingsArguments::augment_args(clap::Command::new("start"));
            let matches =
                command.get_matches_from(format!("start --schema-registry{flags}").split(' '));
            let arguments = SettingsArguments::from_arg_matches(&matches).expect("parsed");
            let config = arguments.load([].into_iter()).expect("read");
            let entries = config.static_config().entries();
            assert_eq!(entries["schema.registry.listeners"], expected);
        }
    }

    #[test]
    fn only_variables_that_give_keys_must_be_text() {
        let arguments = SettingsArguments::default();
        let error = load(&arguments, &[("KAFKA_BROKER_RACK", b"\xff")]).expect_err("no text");
        assert_eq!(error, "the value of KAFKA_BROKER_RACK is not UTF-8");
        let config = load(&arguments, &[("LESSOPEN", b"\xff")]).expect("a configuration");
        assert_eq!(config.node_id, 1);
    }

    #[test]
    fn in_a_container_what_suits_it_lies_under_the_rest() {
        let arguments = SettingsArguments {
            container: true,
            overrides: vec!["http.listeners=".to_owned()],
            ..SettingsArguments::default()
        };
        let config = load(&arguments, &[("KAFKA_LOG_DIRS", b"/data")]).expect("a configuration");
        assert_eq!(config.log_dirs, [Path::new("/data")]);
        assert_eq!(config.http_listeners, []);
        assert_eq!(config.listeners[0].host, "");
        assert_eq!(config.listeners[0].advertised_host, "localhost");
    }
}

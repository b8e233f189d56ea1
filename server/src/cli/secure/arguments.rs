//! What the flags and their variables ask for.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fmt;

use anyhow::{bail, ensure};
use clap::Args;
use highwater_config::SecurityProtocol;
use highwater_host::text::has_placeholder;

const TLS_VARIABLE: &str = "HIGHWATER_TLS";
const SASL_VARIABLE: &str = "HIGHWATER_SASL";
pub(in crate::cli) const VARIABLES: [&str; 2] = [TLS_VARIABLE, SASL_VARIABLE];

/// Security in one flag each.
#[derive(Clone, Default, PartialEq, Args)]
pub(in crate::cli) struct SecurityArguments {
    /// Enable TLS, with certificates that are generated in the data directory [env: HIGHWATER_TLS=true]
    #[arg(long)]
    pub(in crate::cli) tls: bool,

    /// Require SASL authentication (PLAIN or SCRAM) and add this user; may be repeated [env: HIGHWATER_SASL, with
    /// spaces between users]
    // Not checked by clap, whose errors show the value.
    #[arg(long, value_name = "USER:PASSWORD")]
    pub(in crate::cli) sasl: Vec<String>,
}

impl fmt::Debug for SecurityArguments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecurityArguments").finish_non_exhaustive()
    }
}

pub(super) struct User {
    pub(super) name: String,
    pub(super) password: String,
}

/// TLS, users, or both.
pub(in crate::cli) struct Wanted {
    pub(super) tls: bool,
    /// The nodes log in as the first.
    pub(super) users: Vec<User>,
}

impl SecurityArguments {
    /// `None` when nothing is asked for. A flag wins over its variable.
    pub(in crate::cli) fn wanted(
        &self,
        variables: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> anyhow::Result<Option<Wanted>> {
        let variables: BTreeMap<OsString, OsString> = variables.into_iter().collect();
        // Compose passes an unset `${VARIABLE}` as empty, which must not open the node.
        let variable = |name: &str, is_replaced: bool| {
            let value = variables.get(OsStr::new(name)).filter(|_| !is_replaced);
            match value.map(|value| value.to_str().map(str::trim)) {
                None => Ok(""),
                Some(None) => bail!("the value of {name} is not UTF-8"),
                Some(Some("")) => {
                    bail!(
                        "{name} is empty: give it a value, or unset it to run without this security feature"
                    )
                }
                Some(Some(text)) => Ok(text),
            }
        };
        let tls = match variable(TLS_VARIABLE, self.tls)?
            .to_ascii_lowercase()
            .as_str()
        {
            "true" | "yes" | "1" => true,
            "false" | "no" | "0" | "" => self.tls,
            _ => bail!("{TLS_VARIABLE}: true or false is expected"),
        };
        let of_variable = variable(SASL_VARIABLE, !self.sasl.is_empty())?;
        let (source, texts): (_, Vec<&str>) = if self.sasl.is_empty() {
            (SASL_VARIABLE, of_variable.split_whitespace().collect())
        } else {
            ("--sasl", self.sasl.iter().map(String::as_str).collect())
        };
        let mut users: Vec<User> = Vec::new();
        for text in texts {
            let user = User::parse(text).map_err(|cause| anyhow::anyhow!("{source}: {cause}"))?;
            let is_new = users.iter().all(|other| other.name != user.name);
            ensure!(is_new, "{source}: the user {} is there twice", user.name);
            users.push(user);
        }
        let is_off = |value: &OsString| {
            ["false", "no", "0"]
                .iter()
                .any(|off| value.eq_ignore_ascii_case(off))
        };
        let asking = variables.iter().filter(|(_, value)| !is_off(value));
        for name in asking.filter_map(|(name, _)| name.to_str()) {
            match misspelling_of(name) {
                Some(TLS_VARIABLE) if tls => {}
                Some(SASL_VARIABLE) if !users.is_empty() => {}
                Some(meant) => bail!("{name} has no effect: write {meant}, or remove it"),
                None => {}
            }
        }
        Ok((tls || !users.is_empty()).then_some(Wanted { tls, users }))
    }
}

/// The variable that is meant by a name such as `HIGHWATER_SSL` or `HIGHWATER_SASL_USERS`.
fn misspelling_of(name: &str) -> Option<&'static str> {
    let upper = name.to_ascii_uppercase().replace('-', "_");
    let rest = upper
        .strip_prefix("KAFKA_")
        .unwrap_or(&upper)
        .strip_prefix("HIGHWATER")?;
    let words = rest
        .split('_')
        .filter(|word| !["", "ENABLE", "ENABLED", "USE", "USER", "USERS", "FILE"].contains(word));
    match words.collect::<Vec<_>>()[..] {
        _ if VARIABLES.contains(&name) => None,
        ["TLS" | "TSL" | "SSL"] => Some(TLS_VARIABLE),
        ["SASL" | "SALS" | "SAS" | "SASSL"] => Some(SASL_VARIABLE),
        _ => None,
    }
}

impl User {
    /// As HTTP's Basic authentication has it.
    pub(super) fn login(&self) -> String {
        format!("{}:{}", self.name, self.password)
    }

    fn parse(text: &str) -> Result<Self, &'static str> {
        let parts = text.split_once(':');
        let (name, password) = parts
            .filter(|(name, password)| !name.is_empty() && !password.is_empty())
            .ok_or("USER:PASSWORD is expected")?;
        if !name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "._-@".contains(c))
        {
            return Err("a user's name may have letters, digits and . _ - @ only");
        }
        // No file of client settings could hold them.
        if password.trim() != password || password.contains(char::is_control) {
            return Err(
                "a password must not contain control characters, or begin or end with a space",
            );
        }
        if has_placeholder(password) {
            return Err(
                "a password has a variable such as ${NAME} that nothing has replaced, whose literal text would let others in: write the \
                 password itself",
            );
        }
        Ok(User {
            name: name.to_owned(),
            password: password.to_owned(),
        })
    }
}

impl Wanted {
    pub(super) fn protocol(&self) -> SecurityProtocol {
        match (self.tls, self.users.is_empty()) {
            (true, true) => SecurityProtocol::Ssl,
            (true, false) => SecurityProtocol::SaslSsl,
            (false, _) => SecurityProtocol::SaslPlaintext,
        }
    }

    /// Whether certificates are to be made.
    pub(in crate::cli) fn has_tls(&self) -> bool {
        self.tls
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wanted(sasl: &[&str], variables: [&str; 2]) -> Result<Option<Wanted>, String> {
        let sasl = sasl.iter().map(ToString::to_string).collect();
        let variables = VARIABLES
            .into_iter()
            .zip(variables)
            .filter(|(_, value)| !value.is_empty());
        let variables = variables.map(|(name, value)| (name.into(), value.into()));
        let wanted = SecurityArguments { tls: false, sasl }.wanted(variables);
        wanted.map_err(|error| error.to_string())
    }

    #[test]
    fn flags_win_over_variables() {
        assert!(wanted(&[], ["", ""]).unwrap().is_none());
        let of_variables = wanted(&[], ["True", "a:1\nb:2:3"]).unwrap().unwrap();
        assert_eq!(of_variables.protocol(), SecurityProtocol::SaslSsl);
        assert_eq!(of_variables.users[1].password, "2:3");
        let of_flags = wanted(&["c:4"], ["no", "a:1 b:2"]).unwrap().unwrap();
        assert_eq!(
            (of_flags.protocol(), of_flags.users.len()),
            (SecurityProtocol::SaslPlaintext, 1)
        );
    }

    #[test]
    fn a_misspelt_variable_that_asks_for_nothing_stops_no_start() {
        let with = |value: &str| {
            let variables = [("HIGHWATER_TLS_ENABLED".into(), value.into())];
            SecurityArguments::default().wanted(variables)
        };
        assert!(with("False").unwrap().is_none());
        assert!(with("true").is_err());
    }

    #[test]
    fn no_refusal_shows_a_password() {
        for sasl in [
            &["hunter2"][..],
            &[":hunter2"],
            &["a;b:hunter2"],
            &["a:hunter2 "],
            &["a:hunter2", "a:hunter2"],
        ] {
            let error = wanted(sasl, ["", ""]).err().unwrap();
            assert!(
                error.starts_with("--sasl: ") && !error.contains("hunter2"),
                "{error}"
            );
        }
    }
}

//! The words that a newcomer types first. They are other spellings of commands, and are replaced before those are parsed.

use std::ffi::{OsStr, OsString};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::bail;

use super::definition_of_tool;

/// Where `highwater` listens without any setting.
const LOCAL_BROKER: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 9092);
/// A broker that was started just before has its port after so many tries, each [`PAUSE`] apart.
const TRIES: u32 = 20;
const PAUSE: Duration = Duration::from_millis(50);
const SERVER: &str = "--bootstrap-server";

/// The short forms of one word.
pub(super) const WORDS: [&str; 4] = ["produce", "consume", "help", "version"];

/// For `highwater --help`.
pub(super) const HELP: &str = "  produce TOPIC           console-producer
  consume TOPIC           console-consumer, from the beginning
  topics list             topics --list; likewise create, describe, alter and delete, with a TOPIC
";

/// Replaces a short form in `arguments`, which begin with the program's name. If it is left to go to the broker on this
/// machine, returns the command that it stands for.
pub(super) fn expand(arguments: &mut Vec<OsString>) -> Option<String> {
    let word = |index: usize| arguments.get(index).and_then(|it| it.to_str());
    // Kafka's tools also take an option with one dash.
    let has = |option: &str| {
        let mut texts = arguments.iter().filter_map(|it| it.to_str());
        texts.any(|text| {
            text.split('=')
                .next()
                .is_some_and(|name| name == option || name == &option[1..])
        })
    };
    let sets_start = has("--offset")
        || has("--from-beginning")
        || arguments
            .iter()
            .any(|it| it.to_string_lossy().contains("auto.offset.reset="));
    let (taken, long_form) = match (word(1)?, word(2)) {
        ("help", _) => {
            arguments.remove(1);
            arguments.push("--help".into());
            expand(arguments);
            return None;
        }
        ("version", _) => {
            arguments[1] = "--version".into();
            return None;
        }
        ("produce", _) => (1, "console-producer".to_owned()),
        ("consume", _) if sets_start => (1, "console-consumer".to_owned()),
        ("consume", _) => (1, "console-consumer --from-beginning".to_owned()),
        ("topics", Some(verb @ ("list" | "create" | "describe" | "alter" | "delete"))) => {
            (2, format!("topics --{verb}"))
        }
        _ => return None,
    };
    let is_local = !has(SERVER);
    let mut words = Vec::from_iter(long_form.split(' ').map(OsString::from));
    if is_local {
        words.push(format!("{SERVER}={LOCAL_BROKER}").into());
    }
    let command = word(1).into_iter().chain(word(2).filter(|_| taken == 2));
    let command = format!("{} ({long_form})", Vec::from_iter(command).join(" "));
    let topic = topic_among(&words[0], &arguments[1 + taken..]);
    if let Some(topic) = topic {
        arguments.insert(1 + taken + topic, "--topic".into());
    }
    arguments.splice(1..=taken, words);
    is_local.then_some(command)
}

/// The place of the first word that is neither an option of `tool` nor the value of one.
fn topic_among(tool: &OsStr, words: &[OsString]) -> Option<usize> {
    let tool = definition_of_tool(tool)?;
    let mut is_value = false;
    words.iter().position(|word| {
        let name = word.to_str().and_then(|word| word.strip_prefix('-'));
        let is_named =
            |option: &&clap::Arg| option.get_long() == name.map(|it| it.trim_start_matches('-'));
        let option = tool.get_arguments().find(is_named);
        let takes_value = option.is_some_and(|option| option.get_action().takes_values());
        !std::mem::replace(&mut is_value, takes_value) && name.is_none()
    })
}

/// Fails at once if no broker runs on this machine, where the tool would go on trying for a minute.
pub(super) fn require_local_broker(command: &str) -> anyhow::Result<()> {
    for _ in 0..TRIES {
        if TcpStream::connect(LOCAL_BROKER).is_ok() {
            return Ok(());
        }
        std::thread::sleep(PAUSE);
    }
    bail!(
        "{command} finds no broker at {LOCAL_BROKER}: start one with `highwater`, or add {SERVER} HOST:PORT"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_forms_become_the_tools_commands() {
        const LOCAL: &str = "--bootstrap-server=127.0.0.1:9092";
        for (short, long, is_local) in [
            ("help", "--help", false),
            ("help topics", "topics --help", false),
            ("version", "--version", false),
            (
                "produce t --sync",
                "console-producer LOCAL --topic t --sync",
                true,
            ),
            (
                "consume t",
                "console-consumer --from-beginning LOCAL --topic t",
                true,
            ),
            (
                "consume --topic t --offset=3",
                "console-consumer LOCAL --topic t --offset=3",
                true,
            ),
            (
                "produce --sync --timeout 5 t",
                "console-producer LOCAL --sync --timeout 5 --topic t",
                true,
            ),
            ("topics list", "topics --list LOCAL", true),
            (
                "topics create t -bootstrap-server h:1",
                "topics --create --topic t -bootstrap-server h:1",
                false,
            ),
            ("topics --list", "topics --list", false),
        ] {
            let mut arguments = Vec::from_iter(
                ["highwater"]
                    .into_iter()
                    .chain(short.split(' '))
                    .map(OsString::from),
            );
            assert_eq!(expand(&mut arguments).is_some(), is_local, "{short}");
            assert_eq!(
                arguments[1..].join(" ".as_ref()),
                *long.replace("LOCAL", LOCAL)
            );
        }
    }
}

//! `highwater entrypoint …`: the entry point of the images, which takes our commands and any other program.

use std::ffi::OsString;
use std::io::{ErrorKind, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

use super::{WRONG_ARGUMENTS, redpanda};

/// A shell's exit code for a program that is there but cannot be run.
const CANNOT_RUN: u8 = 126;

/// Replaces this process if the container's command is another program; otherwise gives the arguments to parse.
///
/// # Errors
/// The exit code, when that program cannot be run or the command is Redpanda's.
pub(super) fn enter(
    arguments: impl IntoIterator<Item = OsString>,
    definition: fn() -> clap::Command,
) -> Result<Vec<OsString>, ExitCode> {
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    if arguments.get(1).is_none_or(|first| first != "entrypoint") {
        return Ok(arguments);
    }
    arguments.remove(1);
    let advice = redpanda::advice(&arguments[1..]);
    // `docker run highwater --tls` takes the place of the image's whole command.
    let is_security = |argument: &OsString| {
        argument == "--tls" || argument.as_encoded_bytes().starts_with(b"--sasl")
    };
    let is_registry = |it: &OsString| it.as_encoded_bytes().starts_with(b"--schema-registry");
    let has_registry = arguments.iter().any(is_registry);
    let is_start = |first: &OsString| {
        is_security(first) || (has_registry && first.as_encoded_bytes().starts_with(b"-"))
    };
    if arguments.get(1).is_some_and(is_start) && !arguments.iter().any(|it| it == "--container") {
        arguments.insert(1, "--container".into());
    }
    if let [_, program, rest @ ..] = arguments.as_slice()
        && !program.as_encoded_bytes().starts_with(b"-")
        && !program.as_encoded_bytes().ends_with(b".properties")
        && definition().find_subcommand(program).is_none()
    {
        let error = Command::new(program).args(rest).exec();
        // An unknown word is left to the parser, which points to the help.
        let is_path = program.as_encoded_bytes().contains(&b'/');
        if error.kind() != ErrorKind::NotFound || (is_path && advice.is_none()) {
            let _ = writeln!(
                std::io::stderr(),
                "highwater: cannot run {}: {error}",
                program.display()
            );
            return Err(ExitCode::from(
                CANNOT_RUN + u8::from(error.kind() == ErrorKind::NotFound),
            ));
        }
    }
    if let Some(advice) = advice {
        let _ = writeln!(std::io::stderr(), "highwater: {advice}");
        return Err(ExitCode::from(WRONG_ARGUMENTS));
    }
    Ok(arguments)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn security_flags_alone_start_the_containers_node() {
        let entered = |line: &str| {
            let arguments = ["highwater", "entrypoint"]
                .into_iter()
                .chain(line.split(' '));
            let arguments = enter(arguments.map(OsString::from), super::super::definition);
            arguments.expect("no other program")[1..].join(" ".as_ref())
        };
        assert_eq!(entered("--sasl=a:b --tls"), "--container --sasl=a:b --tls");
        assert_eq!(entered("--tls --container"), "--tls --container");
        for line in ["--schema-registry", "--topic t --schema-registry=1"] {
            assert_eq!(entered(line), *format!("--container {line}"));
        }
        assert_eq!(
            entered("cluster --schema-registry"),
            "cluster --schema-registry"
        );
        assert_eq!(entered("cluster --tls"), "cluster --tls");
    }
}

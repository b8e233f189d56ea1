//! `highwater link-tools`: the names of Kafka's scripts as links to this program.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, bail};
use clap::Args;

use super::scripts;

/// Where the links go, and what they point to.
#[derive(Debug, Args)]
pub(super) struct LinkToolsArguments {
    /// Directory in which to create the links; it is created if it does not exist
    #[arg(value_name = "DIRECTORY")]
    directory: PathBuf,

    /// Target of the links [default: this program]
    #[arg(long, value_name = "PROGRAM")]
    to: Option<PathBuf>,
}

/// Makes the links and returns the exit code.
pub(super) fn link_tools(arguments: &LinkToolsArguments) -> anyhow::Result<ExitCode> {
    let program = match &arguments.to {
        Some(program) => program.clone(),
        None => {
            std::env::current_exe().context("cannot find the path of the highwater executable")?
        }
    };
    let directory = &arguments.directory;
    fs::create_dir_all(directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    for script in scripts::names() {
        link_one(&directory.join(script), &program)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// A link of before is replaced, a file is not.
fn link_one(at: &Path, program: &Path) -> anyhow::Result<()> {
    match fs::symlink_metadata(at) {
        Ok(found) if found.is_symlink() => {
            fs::remove_file(at).with_context(|| format!("cannot replace {}", at.display()))?;
        }
        Ok(_) => bail!("{} already exists and is not a symbolic link", at.display()),
        Err(_) => {}
    }
    symlink(program, at).with_context(|| format!("cannot create the link {}", at.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_tool_is_linked_again_and_no_file_is_replaced() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut arguments = LinkToolsArguments {
            directory: dir.path().join("bin"),
            to: Some(PathBuf::from("/usr/bin/one")),
        };
        assert_eq!(link_tools(&arguments).expect("links"), ExitCode::SUCCESS);
        arguments.to = Some(PathBuf::from("/usr/bin/highwater"));
        assert_eq!(link_tools(&arguments).expect("links"), ExitCode::SUCCESS);
        let script = arguments.directory.join("kafka-delete-records.sh");
        assert_eq!(
            fs::read_link(&script).expect("a link"),
            Path::new("/usr/bin/highwater")
        );
        fs::remove_file(&script).expect("removed");
        fs::write(&script, "").expect("written");
        let error = link_tools(&arguments).expect_err("a file").to_string();
        assert!(
            error.ends_with("kafka-delete-records.sh already exists and is not a symbolic link"),
            "{error}"
        );
    }
}

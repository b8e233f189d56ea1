//! The processes in which members run. They print into one pipe, which puts their lines in order.

use std::io::{BufRead, BufReader, PipeWriter, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::NamedTempFile;

use crate::clients::Client;

/// One of the processes of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Program {
    number: usize,
    pub(super) client: Client,
}

/// They are killed when this is dropped.
#[derive(Debug)]
pub(super) struct Programs {
    /// `None` for one that was killed.
    children: Vec<Option<Child>>,
    output: PipeWriter,
    log: NamedTempFile,
    lines: Receiver<std::io::Result<String>>,
}

impl Programs {
    pub(super) fn new() -> Result<Self> {
        let (input, output) = std::io::pipe()?;
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            let mut lines = BufReader::new(input).lines();
            lines.try_for_each(|line| sender.send(line))
        });
        Ok(Self {
            children: Vec::new(),
            output,
            log: NamedTempFile::new()?,
            lines,
        })
    }

    pub(super) fn start(&mut self, client: Client, bootstrap: &str) -> Result<Program> {
        let child = client
            .members_command()?
            .arg(bootstrap)
            // If the test dies, the kernel ends a paused program with its orphaned group.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(self.output.try_clone()?)
            .stderr(self.log.as_file().try_clone()?)
            .spawn()?;
        self.children.push(Some(child));
        let number = self.children.len() - 1;
        Ok(Program { number, client })
    }

    fn child(&mut self, program: Program) -> Result<&mut Child> {
        self.children[program.number]
            .as_mut()
            .context("it was killed")
    }

    pub(super) fn tell(&mut self, program: Program, step: &str) -> Result<()> {
        let input = self.child(program)?.stdin.as_mut().context("no input")?;
        Ok(input.write_all(format!("{step}\n").as_bytes())?)
    }

    pub(super) fn signal(&mut self, program: Program, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(self.child(program)?), signal)?)
    }

    pub(super) fn kill(&mut self, program: Program) -> Result<()> {
        self.child(program)?.kill()?;
        self.child(program)?.wait()?;
        self.children[program.number] = None;
        Ok(())
    }

    /// What was printed since the last call. It is an error if a program has ended by itself.
    pub(super) fn new_lines(&mut self) -> Result<Vec<String>> {
        for child in self.children.iter_mut().flatten() {
            if let Some(status) = child.try_wait()? {
                bail!("a program ended with {status}");
            }
        }
        Ok(self.lines.try_iter().collect::<Result<_, _>>()?)
    }

    /// The standard error of all.
    pub(super) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }
}

impl Drop for Programs {
    fn drop(&mut self) {
        for child in self.children.iter_mut().flatten() {
            child.kill().ok();
            child.wait().ok();
        }
    }
}

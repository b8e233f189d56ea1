//! What a cluster prints: in a terminal its story, with the nodes' logs in files, and otherwise all lines of all nodes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, IsTerminal as _, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Instant;

use anyhow::Context as _;
use highwater_replication::runtime::log_names;

use super::arguments::DEFAULT_DATA_DIR;
use super::outage::{NO_MAJORITY, Outages};
use super::plan::NodePlan;
use super::story::Story;
use crate::cli::announce;
use crate::cli::log_events::LogEvent;
use crate::cli::logging::{FILTER_VARIABLE, FORMAT_VARIABLE};
use crate::cli::ready::program;
use crate::cli::secure::quoted;

/// Prints a line with its node's name before it; a reader that has gone away does not matter.
pub(in crate::cli) fn print_line(name: &str, line: &str) {
    print_plain(&format!("{name} | {line}"));
}

fn print_plain(line: &str) {
    let _ = writeln!(io::stdout().lock(), "{line}");
}

fn print_all(lines: impl IntoIterator<Item = impl AsRef<str>>) {
    for line in lines {
        print_plain(line.as_ref());
    }
}

pub(super) struct Output {
    /// `None` if all lines are printed.
    story: Option<(Story, LogFiles)>,
    /// Whether the story has said that the controllers now lack a majority.
    has_told_of_majority: bool,
    /// `--data-dir` with a blank before it, unless it is the default.
    data_dir_option: String,
    /// The name of a warning that is not printed.
    left_out: Option<&'static str>,
}

impl Output {
    pub(super) fn new(
        nodes: &[NodePlan],
        has_filter: bool,
        data_dir: &Path,
    ) -> anyhow::Result<Self> {
        let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        let wants_log = has_filter || is_set(FILTER_VARIABLE) || is_set(FORMAT_VARIABLE);
        let story = (io::stdout().is_terminal() && !wants_log).then(|| LogFiles::create(nodes));
        let data_dir_option = if data_dir == std::path::absolute(DEFAULT_DATA_DIR)? {
            String::new()
        } else {
            format!(" --data-dir {}", quoted(data_dir))
        };
        Ok(Self {
            story: story.transpose()?.map(|files| (Story::default(), files)),
            has_told_of_majority: false,
            data_dir_option,
            left_out: None,
        })
    }

    /// The nodes warn that their `min.insync.replicas` has no effect, which is untrue if this run applies it.
    pub(super) fn leave_out_min_isr_warnings(&mut self) {
        self.left_out = Some(log_names::OUTRANKED_MIN_ISR);
    }

    pub(super) fn has_log_files(&self) -> bool {
        self.story.is_some()
    }

    /// A line of the cluster itself.
    pub(super) fn say(&self, line: &str) {
        match self.story {
            Some(_) => print_plain(line),
            None => print_line("cluster", line),
        }
    }

    /// The start's own changes are those up to `metadata_offset`.
    pub(super) fn on_banner(&mut self, banner: &str, metadata_offset: Option<i64>) {
        announce(banner);
        self.left_out = None;
        if let Some((story, _)) = &mut self.story {
            story.on_banner(metadata_offset);
        }
    }

    pub(super) fn on_stopping(&mut self) {
        if let Some((story, _)) = &mut self.story {
            story.on_stopping();
        }
    }

    /// `has_outage` says that a node is down, stopping, or starting again.
    pub(super) fn on_logged(&mut self, node: &NodePlan, event: &LogEvent, has_outage: bool) {
        let is_shown = self.left_out != Some(&event.name);
        match &mut self.story {
            Some((story, files)) => {
                files.append(node, &event.line);
                if is_shown {
                    print_all(story.on_logged(node, event, has_outage, Instant::now()));
                }
            }
            None if is_shown => event
                .line
                .lines()
                .for_each(|line| print_line(&node.name, line)),
            None => {}
        }
    }

    /// `line` is what the node has printed.
    pub(super) fn on_ready(&mut self, node: &NodePlan, line: &str) {
        let Some((story, files)) = &mut self.story else {
            return print_line(&node.name, line);
        };
        files.append(node, line);
        if story.is_serving() {
            print_plain(&format!("{} is ready again", node.title()));
        }
    }

    pub(super) fn on_started_by_hand(&self, node: &NodePlan) {
        const RUNS: &str = "runs again; stop it where you started it";
        match self.story {
            Some(_) => print_plain(&format!("{} {RUNS}", node.title())),
            None => print_line(&node.name, RUNS),
        }
    }

    /// `is_last` says that the cluster ends with this node, and so cannot start it again.
    pub(super) fn on_ended(
        &mut self,
        node: &NodePlan,
        end: &End,
        outages: &Outages<'_>,
        is_last: bool,
    ) {
        let restart = format!(
            "{} cluster start {}{}",
            program(),
            node.name,
            self.data_dir_option
        );
        let Some((story, _)) = &mut self.story else {
            print_line(&node.name, &format!("ended: {}", end.in_full()));
            outages
                .consequences(node)
                .iter()
                .for_each(|line| self.say(line));
            let by_hand = || format!("{} start {}", program(), quoted(&node.properties_file));
            let command = if is_last { by_hand() } else { restart };
            return print_line(&node.name, &format!("start it again with: {command}"));
        };
        let ended = format!("{} has ended ({})", node.title(), end.in_short());
        if is_last {
            return print_plain(&ended);
        }
        print_plain(&format!("{ended}. Start it again with: {restart}"));
        // Before the banner, the other nodes may be about to exit for the same reason.
        if story.is_serving() && node.is_controller && !outages.has_majority() {
            self.has_told_of_majority = true;
            print_plain(NO_MAJORITY);
            print_all(outages.advice_on_controllers(node));
        }
        print_all(story.on_ended(node, Instant::now()));
    }

    pub(super) fn on_tick(&mut self, has_outage: bool, has_majority: bool) {
        if let Some((story, _)) = &mut self.story {
            if !has_majority && !self.has_told_of_majority {
                print_plain(NO_MAJORITY);
            }
            self.has_told_of_majority = !has_majority;
            print_all(story.on_tick(has_outage, Instant::now()));
        }
    }
}

/// How a node has ended.
pub(super) enum End {
    /// The error is that of waiting for it.
    Exited(io::Result<ExitStatus>),
    /// It was no child of this process.
    PortClosed,
}

impl End {
    fn in_full(&self) -> String {
        match self {
            End::Exited(Ok(status)) => status.to_string(),
            End::Exited(Err(error)) => error.to_string(),
            End::PortClosed => "its port is closed".to_owned(),
        }
    }

    /// Of a signal only the name, which its full text has in brackets.
    pub(super) fn in_short(&self) -> String {
        let full = self.in_full();
        let End::Exited(Ok(status)) = self else {
            return full;
        };
        let name = status.signal().and(full.split(['(', ')']).nth(1));
        let code = status.code().map(|code| format!("exit code {code}"));
        name.map(str::to_owned).or(code).unwrap_or(full)
    }
}

/// Each node's log file, by id, until it cannot be written.
struct LogFiles(BTreeMap<u16, File>);

impl LogFiles {
    /// The files of the last run are kept as `.log.1`.
    fn create(nodes: &[NodePlan]) -> anyhow::Result<Self> {
        let create = |path: &Path| match fs::rename(path, path.with_extension("log.1")) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => File::options().create(true).append(true).open(path),
        };
        let files = nodes.iter().map(|node| {
            let path = log_file(node);
            let file =
                create(&path).with_context(|| format!("cannot create {}", path.display()))?;
            Ok((node.id, file))
        });
        files.collect::<anyhow::Result<_>>().map(Self)
    }

    fn append(&mut self, node: &NodePlan, line: &str) {
        if let Some(file) = self.0.get_mut(&node.id)
            && let Err(error) = file.write_all(format!("{line}\n").as_bytes())
        {
            self.0.remove(&node.id);
            let path = log_file(node);
            print_plain(&format!(
                "{} ends here, because it cannot be written: {error}",
                path.display()
            ));
        }
    }
}

fn log_file(node: &NodePlan) -> PathBuf {
    node.properties_file.with_extension("log")
}

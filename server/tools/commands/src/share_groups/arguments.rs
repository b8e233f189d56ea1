//! The options of `share-groups` and their validation.

use anyhow::{Result, bail, ensure};
use clap::Args;
use highwater_tool_basics::options::{Given, only_action};

use crate::group_admin::{Action, GroupOptions};

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ShareGroupsArguments {
    #[command(flatten)]
    given: Given,

    #[command(flatten)]
    pub(super) options: GroupOptions,
}

impl ShareGroupsArguments {
    /// Returns the requested action. Fails if options conflict.
    pub(super) fn checked(&self) -> Result<Action> {
        use Action::{Describe, List};
        let (given, options) = (&self.given, &self.options);
        given.require("bootstrap-server")?;
        let names = "--list, --describe, --delete, --reset-offsets, --delete-offsets.";
        let action = only_action(&options.actions(), names)?;
        let goes_with: &[(&str, &[Action])] = &[
            ("members", &[Describe]),
            ("offsets", &[Describe]),
            ("verbose", &[Describe]),
            ("state", &[Describe, List]),
        ];
        if let Some(name) = given.misplaced(action, goes_with).first() {
            bail!("Option(s) [{name}] are unavailable given other options on the command line");
        }
        match action {
            List => {}
            Describe => {
                given.require_any("describe", &["all-groups", "group"])?;
                options.check_describe()?;
            }
            Action::Delete => self.check_delete()?,
            Action::ResetOffsets => self.check_reset()?,
            Action::DeleteOffsets => ensure!(
                !options.group.is_empty() && !options.topic.is_empty(),
                "Option [delete-offsets] takes the following options: [group], [topic]"
            ),
        }
        given.exclude("group", &["all-groups", "list"])?;
        given.exclude("topic", &["list", "describe"])?;
        Ok(action)
    }

    fn check_delete(&self) -> Result<()> {
        match self.given.among(&["group", "all-groups"]).len() {
            0 => bail!("Option [delete] takes the options [group] or [all-groups]."),
            1 => {}
            _ => bail!("Option [delete] takes either [group] or [all-groups], not both."),
        }
        ensure!(
            self.given.among(&["topic", "all-topics"]).is_empty(),
            "Option [delete] does not take the options [topic] or [all-topics]."
        );
        Ok(())
    }

    fn check_reset(&self) -> Result<()> {
        let (given, options) = (&self.given, &self.options);
        options.require_one_mode()?;
        ensure!(
            !options.group.is_empty(),
            "Option [reset-offsets] takes the option: [group]"
        );
        given.require_any("reset-offsets", &["all-topics", "from-file", "topic"])?;
        given.at_most_one(&["topic", "all-topics", "from-file"])?;
        let mut scenarios = [
            "to-offset",
            "to-datetime",
            "to-earliest",
            "to-latest",
            "to-current",
            "from-file",
        ];
        given.at_most_one(&scenarios)?;
        scenarios.sort();
        given.require_any("reset-offsets", &scenarios)
    }
}

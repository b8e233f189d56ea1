//! Under Highwater's own names, Kafka's tools connect as the short commands do.
//!
//! The tools keep Kafka's arguments. [`with_optional_address`] relaxes their definitions, and
//! [`add_default_connection`] writes out the options that the variables and the client properties stand for.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::{Arg, ArgMatches, Command};
use highwater_cluster_client::admin::Endpoint;
use highwater_tool_basics::connection::destination::{Addresses, CONFIG_VARIABLE, Named};
use highwater_tool_basics::connection::{ADDRESS_HELP, Style, Target};

use crate::tool::is_tool;

const SERVER: &str = "bootstrap_server";
const CONTROLLER: &str = "bootstrap_controller";
const CONFIG: &str = "command_config";
/// The ids of `--command-config` and of its deprecated names.
const FILES: [&str; 5] = [
    CONFIG,
    "config",
    "consumer.config",
    "consumer_config",
    "producer.config",
];
/// The same for `--command-property`.
const PROPERTIES: [&str; 4] = [
    "command_property",
    "consumer_property",
    "producer_property",
    "producer_props",
];
/// The subcommands and options with which a tool connects to nothing.
const OFFLINE: [&str; 3] = ["version-mapping", "feature-dependencies", "validate_regex"];
/// The tools that have something to show without any option. The others then print their help.
const NEED_NO_OPTION: [&str; 3] = ["broker-api-versions", "get-offsets", "rebalance"];
/// The tools that join the group of their properties.
const CONSUMERS: [&str; 2] = ["console-consumer", "console-share-consumer"];

/// Gives each tool among the subcommands of `program` the options `-b` and `-F`, and lets it do without an address.
pub fn with_optional_address(program: Command) -> Command {
    program.mut_subcommands(|command| {
        let name = command.get_name();
        if !is_tool(OsStr::new(name)) {
            return command;
        }
        let needs_option = !NEED_NO_OPTION.contains(&name);
        relaxed(command).arg_required_else_help(needs_option)
    })
}

fn relaxed(command: Command) -> Command {
    let is_config = |option: &Arg| option.get_id() == CONFIG;
    let needs_config = command
        .get_arguments()
        .any(|option| is_config(option) && option.is_required_set());
    // The options may then also follow the subcommand.
    let is_global = command.has_subcommands();
    let optional = |option: Arg, short| {
        let option = option.required(false).global(is_global);
        match option.get_short() {
            Some(own) if own != short => option.visible_short_alias(short),
            _ => option.short(short),
        }
    };
    let mut command = command.mut_args(|option| match option.get_id().as_str() {
        SERVER if needs_config => optional(option, 'b').help(ADDRESS_HELP).requires(CONFIG),
        SERVER => optional(option, 'b').help(ADDRESS_HELP),
        CONFIG => {
            let help = option.get_help().map(ToString::to_string);
            let help = help.unwrap_or_default();
            optional(option, 'F').help(format!("{help} [env: {CONFIG_VARIABLE}]"))
        }
        _ => option,
    });
    let choice = command.get_groups().find(|group| {
        group.is_required_set() && group.get_args().any(|option| option == CONTROLLER)
    });
    if let Some(choice) = choice.map(|group| group.get_id().clone()) {
        command = command.mut_group(choice, |group| group.required(false));
    }
    command.mut_subcommands(relaxed)
}

/// If `words` are the command line of a tool that connects, adds the address and the properties file that they leave
/// out. `matches` are what `program` has made of `words`.
///
/// # Errors
/// When no broker is at the default address, or the words or the client properties contradict the address.
pub fn add_default_connection(
    program: &Command,
    matches: &ArgMatches,
    words: &mut Vec<OsString>,
) -> Result<()> {
    let Some((command, options, position)) = connecting(program, matches) else {
        return Ok(());
    };
    // An id that the tool lacks, or has for something else, gives an error.
    let [brokers, controllers] = [
        (SERVER, Endpoint::Brokers),
        (CONTROLLER, Endpoint::Controllers),
    ]
    .map(|(id, endpoint)| {
        let list = options.try_get_one::<String>(id).ok()??;
        Some((endpoint, Addresses(list.clone())))
    });
    // The parser misses this when a subcommand stands between the two.
    ensure!(
        brokers.is_none() || controllers.is_none(),
        "Option \"[bootstrap-server]\" can't be used with option \"[bootstrap-controller]\""
    );
    if is_offline(options) {
        return Ok(());
    }
    let file = FILES
        .iter()
        .find_map(|id| options.try_get_one::<PathBuf>(id).ok()?);
    let properties = PROPERTIES
        .iter()
        .filter_map(|id| options.try_get_many::<String>(id).ok()?);
    let named = Named {
        servers: brokers.or(controllers),
        registry: None,
    };
    let target = Target::of(
        Style::Kafka,
        named,
        file,
        properties.flatten().cloned().collect(),
    )?;
    let mut added: Vec<OsString> = match target.sources.servers()? {
        _ if target.sources.options.servers.is_some() => Vec::new(),
        Some((Endpoint::Controllers, Addresses(list))) if has_option(command, CONTROLLER) => {
            vec!["--bootstrap-controller".into(), list.into()]
        }
        _ => {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()?;
            let address = runtime.block_on(target.checked_address())?;
            vec!["--bootstrap-server".into(), address.into()]
        }
    };
    if let (None, Some(of_variable)) = (file, &target.file) {
        if CONSUMERS.contains(&command.get_name()) && !options.contains_id("group") {
            check_no_group_in_file(&target)?;
        }
        added.extend(["--command-config".into(), of_variable.into()]);
    }
    words.splice(position..position, added);
    Ok(())
}

/// The file may be that of an application, which would never get the records that the tool takes.
fn check_no_group_in_file(target: &Target) -> Result<()> {
    let mut properties = target.properties()?;
    let group = properties.shown("group.id").to_owned();
    properties.remove_from_file("group.id");
    ensure!(
        group == properties.shown("group.id"),
        "{CONFIG_VARIABLE} names a group. To take that group's records, add --group {group}. `highwater consume` reads without a group."
    );
    Ok(())
}

/// The command or subcommand that has `--bootstrap-server`, its options, and the position after its name.
fn connecting<'a>(
    program: &'a Command,
    matches: &'a ArgMatches,
) -> Option<(&'a Command, &'a ArgMatches, usize)> {
    let (mut command, mut options, mut position) = (program, matches, 1);
    while !has_option(command, SERVER) {
        let (name, inner) = options.subcommand()?;
        (command, options) = (command.find_subcommand(name)?, inner);
        position += 1;
    }
    Some((command, options, position))
}

fn has_option(command: &Command, id: &str) -> bool {
    command.get_arguments().any(|option| option.get_id() == id)
}

fn is_given(options: &ArgMatches, id: &str) -> bool {
    options.ids().any(|given| given == id)
}

fn is_offline(options: &ArgMatches) -> bool {
    let is_chosen =
        |name: &&str| options.subcommand_name() == Some(*name) || is_given(options, name);
    OFFLINE.iter().any(is_chosen)
}

#[cfg(test)]
mod tests {
    use clap::Subcommand as _;

    use super::*;
    use crate::Tool;

    /// Otherwise the variable's file would be added to the user's own, or a login would go unnoticed.
    #[test]
    fn every_other_name_for_the_client_properties_is_known() {
        let mut commands = vec![Tool::augment_subcommands(Command::new("tools"))];
        while let Some(command) = commands.pop() {
            for option in command.get_arguments() {
                let (id, rivals) = (
                    option.get_id().as_str(),
                    command.get_arg_conflicts_with(option),
                );
                let replaces = |other: &str| rivals.iter().any(|rival| rival.get_id() == other);
                assert!(!replaces(CONFIG) || FILES.contains(&id), "{id}");
                assert!(!replaces(PROPERTIES[0]) || PROPERTIES.contains(&id), "{id}");
            }
            commands.extend(command.get_subcommands().cloned());
        }
    }
}

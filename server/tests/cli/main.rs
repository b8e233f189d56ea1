//! The binary as its users run it: arguments, exit codes, files, signals.

#[cfg(target_os = "linux")]
#[path = "cli/addresses.rs"]
mod addresses;
#[path = "cli/arguments.rs"]
mod arguments;
#[path = "support/child.rs"]
mod child;
#[path = "support/client.rs"]
mod client;
#[path = "cli/console.rs"]
mod console;
#[path = "cli/consumer_groups.rs"]
mod consumer_groups;
#[path = "cli/directories.rs"]
mod directories;
#[path = "cli/embedded.rs"]
mod embedded;
#[path = "cli/first_words.rs"]
mod first_words;
#[path = "cli/from_kafka.rs"]
mod from_kafka;
#[path = "cli/initial_data.rs"]
mod initial_data;
#[path = "cli/initial_topics.rs"]
mod initial_topics;
#[path = "cli/kafka_volumes.rs"]
mod kafka_volumes;
#[path = "cli/layout.rs"]
mod layout;
#[path = "cli/memory_limit.rs"]
mod memory_limit;
#[path = "support/node.rs"]
mod node;
#[path = "cli/nodes.rs"]
mod nodes;
#[path = "cli/other_images.rs"]
mod other_images;
#[path = "cli/other_tools.rs"]
mod other_tools;
#[path = "cli/output.rs"]
mod output;
#[path = "cli/pages.rs"]
mod pages;
#[path = "cli/probes.rs"]
mod probes;
#[path = "cli/process.rs"]
mod process;
#[path = "cli/protection.rs"]
mod protection;
#[path = "cli/quiet.rs"]
mod quiet;
#[path = "cli/reconfiguring.rs"]
mod reconfiguring;
#[path = "cli/recovery.rs"]
mod recovery;
#[path = "cli/registry_switches.rs"]
mod registry_switches;
#[path = "cli/release.rs"]
mod release;
#[path = "cli/running.rs"]
mod running;
#[path = "cli/schema_files.rs"]
mod schema_files;
#[path = "cli/scripts.rs"]
mod scripts;
#[path = "cli/security_flags.rs"]
mod security_flags;
#[path = "cli/share_groups.rs"]
mod share_groups;
#[path = "cli/short_forms.rs"]
mod short_forms;
#[path = "cli/short_forms_admin.rs"]
mod short_forms_admin;
#[path = "cli/short_forms_records.rs"]
mod short_forms_records;
#[path = "cli/short_forms_schemas.rs"]
mod short_forms_schemas;
#[path = "cli/starting.rs"]
mod starting;
#[path = "cli/stored_data.rs"]
mod stored_data;
#[path = "cli/stored_data_later.rs"]
mod stored_data_later;
#[path = "cli/stored_data_removals.rs"]
mod stored_data_removals;
#[path = "cli/stored_nodes.rs"]
mod stored_nodes;
#[path = "cli/text_files.rs"]
mod text_files;

//! The binary as its users run it: arguments, exit codes, files, signals.

#[cfg(target_os = "linux")]
mod addresses;
mod arguments;
mod change_log;
mod client_properties;
mod cluster_id;
mod connecting;
mod console;
mod consumer_groups;
mod default_min_isr;
mod directories;
mod embedded;
mod exit_codes;
mod first_words;
mod folder_modes;
mod from_kafka;
mod initial_data;
mod initial_topics;
mod kafka_volumes;
mod layout;
mod loading;
mod local_cluster;
#[cfg(target_os = "linux")]
mod local_story;
mod memory_limit;
mod nodes;
mod other_images;
mod other_tools;
mod output;
mod pages;
mod probes;
mod process;
mod promised;
mod protection;
mod quiet;
mod reconfiguring;
mod record_files;
mod recovery;
mod registry_gateway;
mod registry_switches;
mod release;
mod replicas;
mod running;
mod schema_files;
mod scripts;
mod secure_node;
mod security_flags;
mod share_groups;
mod short_forms;
mod short_forms_admin;
mod short_forms_records;
mod short_forms_schemas;
mod starting;
mod staying_secured;
mod stored_data;
mod stored_nodes;
#[path = "../support/mod.rs"]
mod support;
mod test_cluster;
mod text_files;
mod wide_topics;
mod written_settings;

use support::{child, client, node};

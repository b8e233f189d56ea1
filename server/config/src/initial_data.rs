//! `initial.schemas` and `initial.records`: the files that a broker loads when it starts.

use std::path::PathBuf;

use crate::StaticConfig;

pub const INITIAL_SCHEMAS: &str = "initial.schemas";
pub const INITIAL_RECORDS: &str = "initial.records";

/// An entry of `initial.records`: `PATH` or `TOPIC=PATH`. Options such as `:key-field=id` stay at the end of the path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialRecords {
    /// `None` if the names of the files say it.
    pub topic: Option<String>,
    pub path: PathBuf,
}

impl InitialRecords {
    pub fn parse(entry: &str) -> Self {
        match entry.split_once('=') {
            Some((topic, path)) if !topic.contains(['/', ':']) => Self {
                topic: Some(topic.trim().to_owned()),
                path: path.trim().into(),
            },
            _ => Self {
                topic: None,
                path: entry.into(),
            },
        }
    }
}

impl StaticConfig {
    pub fn initial_schemas(&self) -> Vec<PathBuf> {
        self.listed_files(INITIAL_SCHEMAS)
            .map(PathBuf::from)
            .collect()
    }

    pub fn initial_records(&self) -> Vec<InitialRecords> {
        self.listed_files(INITIAL_RECORDS)
            .map(InitialRecords::parse)
            .collect()
    }

    fn listed_files(&self, key: &str) -> impl Iterator<Item = &str> {
        let text = self.entries().get(key).map_or("", String::as_str);
        text.split([',', '\n'])
            .map(str::trim)
            .filter(|it| !it.is_empty())
    }
}

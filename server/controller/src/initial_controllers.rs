//! How a controller without `controller.quorum.voters` begins (KIP-853), as chosen when its directory was formatted.

use std::path::Path;

use highwater_config::{QuorumVoter, parse_voters};
use highwater_storage::TopicId;

use crate::metadata::MetadataError;
use crate::text_file::{read_text, write_text};

/// Beside `meta.properties`, so that it outlasts the folder of the metadata log.
const FILE_NAME: &str = "initial-controllers";

/// The voters that a controller with an empty quorum log starts with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InitialControllers {
    /// `--standalone`: the controller is the only voter.
    Standalone,
    /// `--no-initial-controllers`: the controller joins an existing cluster.
    None,
    /// `--initial-controllers`: these voters, with their directory ids.
    Listed(Vec<(QuorumVoter, TopicId)>),
}

impl InitialControllers {
    /// Parses the value of `--initial-controllers`: `id@host:port:directory-id,…`.
    ///
    /// # Errors
    /// If an entry is malformed or an id is repeated. The text says what was expected.
    pub fn parse_list(text: &str) -> Result<Self, String> {
        let (mut voters, mut directories) = (Vec::new(), Vec::new());
        for entry in text.split(',').map(str::trim) {
            let (voter, directory) = entry
                .rsplit_once(':')
                .and_then(|(voter, id)| Some((voter, id.parse::<TopicId>().ok()?)))
                .ok_or_else(|| {
                    format!("expected id@host:port:directory-id, but found '{entry}'")
                })?;
            voters.push(voter.to_owned());
            directories.push(directory);
        }
        let voters = parse_voters(&voters)?.into_iter();
        Ok(Self::Listed(voters.zip(directories).collect()))
    }

    /// Stores which voters a new quorum log starts with (standalone, none, or a list) in `dir`, the data directory that
    /// holds the metadata log.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn write(&self, dir: &Path) -> Result<(), MetadataError> {
        let entry = |(QuorumVoter { id, host, port }, directory): &(QuorumVoter, TopicId)| {
            if host.contains(':') {
                format!("{id}@[{host}]:{port}:{directory}")
            } else {
                format!("{id}@{host}:{port}:{directory}")
            }
        };
        let text = match self {
            Self::Standalone => "standalone".to_owned(),
            Self::None => "none".to_owned(),
            Self::Listed(voters) => Vec::from_iter(voters.iter().map(entry)).join(","),
        };
        write_text(&dir.join(FILE_NAME), &(text + "\n"))
    }

    /// Reads the initial voters that `storage format` stored in the data directory `dir`; `None` if it stored no such
    /// file.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn read(dir: &Path) -> Result<Option<Self>, MetadataError> {
        read_text(&dir.join(FILE_NAME), |text| match text.trim() {
            "standalone" => Ok(Self::Standalone),
            "none" => Ok(Self::None),
            list => Self::parse_list(list),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "5L6g3nShT-eMCtK--X86sw";

    #[test]
    fn each_choice_is_read_back() {
        let dir = tempfile::tempdir().expect("a directory");
        let read = || InitialControllers::read(dir.path()).expect("read");
        assert_eq!(read(), None);
        let listed = InitialControllers::parse_list(&format!("1@a:1:{ID}, 2@[::1]:2:{ID}"));
        for choice in [
            InitialControllers::Standalone,
            InitialControllers::None,
            listed.expect("parsed"),
        ] {
            choice.write(dir.path()).expect("written");
            assert_eq!(read(), Some(choice));
        }
    }

    #[test]
    fn incomplete_and_repeated_entries_are_refused() {
        for text in [
            "",
            "1@a:1",
            &format!("a:1:{ID}"),
            &format!("1@a:1:{ID},1@b:1:{ID}"),
        ] {
            assert!(InitialControllers::parse_list(text).is_err(), "{text}");
        }
    }
}

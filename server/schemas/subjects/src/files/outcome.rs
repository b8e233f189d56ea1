//! What checking or registering has found, in words for the user.

use std::fmt;

use crate::files::SchemaFile;

#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The subject has this schema already.
    Known {
        version: i32,
        id: i32,
        latest: i32,
    },
    /// The subject had this schema, and now has only others.
    Deleted {
        version: i32,
    },
    NewSubject,
    /// The subject has the level NONE.
    Unchecked,
    Compatible {
        latest: i32,
        /// `None` if the registry does not show it.
        level: Option<String>,
    },
    Incompatible(Vec<String>),
    /// It is compatible, but the registry would not take it for this reason.
    Refused(String),
    Registered {
        version: i32,
        id: i32,
    },
}

impl Verdict {
    /// The version that has the file's schema.
    pub(crate) fn version(&self) -> Option<i32> {
        match *self {
            Self::Known { version, .. }
            | Self::Deleted { version }
            | Self::Registered { version, .. } => Some(version),
            _ => None,
        }
    }

    /// Whether registering would add a version.
    pub(crate) fn is_new(&self) -> bool {
        matches!(
            self,
            Self::NewSubject | Self::Unchecked | Self::Compatible { .. }
        )
    }
}

/// What was found or done for one file and one subject. It prints as a line for the user.
#[derive(Debug)]
pub struct Outcome<'a> {
    pub file: &'a SchemaFile,
    pub subject: String,
    pub verdict: Verdict,
}

impl fmt::Display for Outcome<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = &self.subject;
        write!(f, "{}: ", self.file.path.display())?;
        match &self.verdict {
            Verdict::Known {
                version,
                id,
                latest,
            } => {
                write!(f, "is already version {version} of {subject}, with id {id}")?;
                if version < latest {
                    write!(f, "; the latest version remains {latest}")?;
                }
                Ok(())
            }
            Verdict::Deleted { version } => {
                write!(f, "was version {version} of {subject}, which stays deleted")
            }
            Verdict::NewSubject => {
                write!(f, "valid; there is no subject {subject} to compare it with")
            }
            Verdict::Unchecked => write!(
                f,
                "compatible with {subject}, whose level NONE allows every change"
            ),
            Verdict::Compatible { latest, level } => {
                write!(
                    f,
                    "compatible with {subject}, whose latest version is {latest}"
                )?;
                level
                    .iter()
                    .try_for_each(|it| write!(f, ", at the level {it}"))
            }
            Verdict::Incompatible(reasons) => {
                write!(f, "incompatible with {subject}")?;
                reasons.iter().try_for_each(|it| write!(f, "\n  {it}"))
            }
            Verdict::Refused(reason) => write!(f, "cannot be registered under {subject}: {reason}"),
            Verdict::Registered { version, id } => write!(
                f,
                "registered as version {version} of {subject}, with id {id}"
            ),
        }
    }
}

#[derive(Debug, Default)]
pub struct Checked<'a> {
    /// In the order of the files.
    pub outcomes: Vec<Outcome<'a>>,
    /// What a passed check does not show.
    pub warnings: Vec<String>,
}

/// The first few of `names`, for a message.
pub(crate) fn some_of(names: impl IntoIterator<Item = impl ToString>) -> String {
    const SHOWN: usize = 3;
    let names = Vec::from_iter(names.into_iter().map(|it| it.to_string()));
    match names.split_at_checked(SHOWN) {
        Some((shown, rest @ [_, ..])) => format!("{} and {} more", shown.join(", "), rest.len()),
        _ => names.join(", "),
    }
}

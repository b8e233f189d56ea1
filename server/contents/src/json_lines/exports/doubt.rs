//! What a file leaves open, so that a record may differ from the one that was exported.

use crate::json_lines::Part;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Doubt {
    Base64(Part),
    Base64Header,
    Replaced,
    RawBytes,
    Seconds,
    /// The record has no value, in the way of this tool.
    NoValue(&'static str),
    /// The tool has parsed JSON and printed it again.
    Reprinted(Part),
    /// kaf prints null and empty alike.
    TakenForNull,
    TakenForEmpty,
    /// Kafdrop's word for null.
    WordEmpty,
    /// The tool has decoded it, and the topic has no subject to encode it by.
    NotEncoded(Part),
}

impl Doubt {
    pub(crate) fn text(self, topic: &str) -> String {
        match self {
            Self::Base64(part) => format!(
                "the {0} looks like Base64, but is written as text. To decode it, use `produce --base64 {0}`.",
                part.name()
            ),
            Self::Base64Header => "a header looks like Base64, in which kafkactl shows binary data, but is written \
                as text."
                .to_owned(),
            Self::Replaced => "the record has the character U+FFFD, so the tool that saved it has probably lost \
                bytes that are not UTF-8. `consume --json` and `kcat -J` keep them."
                .to_owned(),
            Self::RawBytes => "the record has bytes that are not UTF-8, which are written as kcat printed them. \
                If an editor or jq has saved the file since, they may be damaged."
                .to_owned(),
            Self::Seconds => {
                "the timestamp looks like seconds, but is read as milliseconds, which is a time in 1970.".to_owned()
            }
            Self::NoValue(tool) => format!(
                "the record has no value, and is written as a tombstone, which deletes its key from a compacted \
                 topic. That is how {tool} shows a tombstone, and possibly an empty value."
            ),
            Self::Reprinted(part) => format!(
                "the {} has another size than the original, so its spaces, escapes or digits have changed. For an \
                 exact copy, save the messages with their raw data.",
                part.name()
            ),
            Self::TakenForNull => {
                "this export shows an empty key and null alike. Such a key is written as null.".to_owned()
            }
            Self::TakenForEmpty => {
                "this export shows an empty value and a tombstone alike. Such a value is written as empty.".to_owned()
            }
            Self::WordEmpty => "Kafdrop shows null as `empty`, so such keys and values are written as null.".to_owned(),
            Self::NotEncoded(part) => format!(
                "the {0} had a schema, but there is no subject {topic}-{0}, so it is written as the export shows it. \
                 To encode it, register its schema under that subject.",
                part.name()
            ),
        }
    }
}

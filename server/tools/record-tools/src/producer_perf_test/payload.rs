//! Generates the values and keys of the records.

use std::io::Write;

use anyhow::{Result, anyhow, bail, ensure};
use bytes::Bytes;
use fastrand::Rng;
use highwater_config::text::TextError;
use highwater_host::text::decode_unicode;

use super::arguments::{KeyDistribution, ProducerPerfTestArguments};

/// The values of records, one after the other.
#[derive(Debug)]
pub(super) struct Payloads {
    source: Source,
    random: Rng,
}

#[derive(Debug)]
enum Source {
    /// Random capital letters.
    Letters(usize),
    /// A random entry of the payload file.
    Lines(Vec<Bytes>),
    /// The number of the record.
    Monotonic,
}

impl Payloads {
    /// Reads the payload file, if there is one, and prints how many payloads it has.
    pub(super) fn new(arguments: &ProducerPerfTestArguments, out: &mut dyn Write) -> Result<Self> {
        let source = if let Some(file) = &arguments.payload_file {
            let path = std::path::absolute(file).unwrap_or_else(|_| file.clone());
            writeln!(out, "Reading payloads from: {}", path.display())?;
            // Payloads in UTF-8 are sent byte for byte, whatever they begin with.
            let text = String::from_utf8(std::fs::read(file).unwrap_or_default())
                .or_else(|other| decode_unicode(other.as_bytes()))
                .map_err(|error| TextError::at(file, error))?;
            if text.is_empty() {
                bail!("File does not exist or empty file provided.");
            }
            let delimiter = match arguments.payload_delimiter.as_str() {
                "\\n" => "\n",
                other => other,
            };
            let lines = split(&text, delimiter)?;
            writeln!(out, "Number of records read: {}", lines.len())?;
            ensure!(!lines.is_empty(), "The payload file has no payloads.");
            Source::Lines(lines)
        } else {
            match arguments.record_size {
                Some(size) => Source::Letters(size as usize),
                None => Source::Monotonic,
            }
        };
        Ok(Payloads {
            source,
            random: Rng::with_seed(arguments.random_seed),
        })
    }

    /// The value of the record with this number.
    pub(super) fn next(&mut self, number: u64) -> Bytes {
        match &self.source {
            Source::Letters(size) => {
                let mut bytes = vec![0; *size];
                self.random.fill(&mut bytes);
                bytes.iter_mut().for_each(|byte| *byte = b'A' + *byte % 26);
                bytes.into()
            }
            Source::Lines(lines) => self.random.choice(lines).cloned().unwrap_or_default(),
            Source::Monotonic => number.to_string().into(),
        }
    }
}

/// The delimiter is a regular expression, as in Kafka.
fn split(text: &str, delimiter: &str) -> Result<Vec<Bytes>> {
    let delimiter = highwater_pattern::anywhere(delimiter).map_err(|error| {
        anyhow!("--payload-delimiter is not a valid regular expression: {error}")
    })?;
    let mut parts: Vec<_> = delimiter
        .split(text)
        .map(|part| Bytes::from(part.to_owned()))
        .collect();
    if parts.last().is_some_and(Bytes::is_empty) {
        parts.pop();
    }
    Ok(parts)
}

/// The keys of records, one after the other.
#[derive(Debug)]
pub(super) struct Keys {
    distribution: KeyDistribution,
    random: Rng,
}

impl Keys {
    pub(super) fn new(distribution: KeyDistribution, seed: u64) -> Self {
        Keys {
            distribution,
            random: Rng::with_seed(seed ^ 0x6b65_7973),
        }
    }

    /// The key of the record with this number.
    pub(super) fn next(&mut self, number: u64) -> Option<Bytes> {
        let key = match self.distribution {
            KeyDistribution::None => return None,
            KeyDistribution::Range(keys) => number % keys.max(1),
            KeyDistribution::Random(keys) => self.random.u64(..keys.max(1)),
        };
        Some(key.to_string().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_split_as_a_scanner_does() {
        let parts = split("a\nbb\n\nc\n", "\n").expect("splits");
        assert_eq!(parts, ["a", "bb", "", "c"].map(Bytes::from));
    }

    #[test]
    fn letters_have_the_size_and_repeat_with_the_seed() {
        let payloads = |seed| Payloads {
            source: Source::Letters(13),
            random: Rng::with_seed(seed),
        };
        let first = payloads(1).next(0);
        assert_eq!(first.len(), 13);
        assert!(first.iter().all(u8::is_ascii_uppercase));
        assert_eq!(first, payloads(1).next(0));
        assert_ne!(first, payloads(2).next(0));
    }

    #[test]
    fn keys_go_round_their_range() {
        let mut keys = Keys::new(KeyDistribution::Range(3), 0);
        let found: Vec<_> = (0..4).filter_map(|number| keys.next(number)).collect();
        assert_eq!(found, ["0", "1", "2", "0"].map(Bytes::from));
        let mut keys = Keys::new(KeyDistribution::Random(2), 0);
        assert!(
            (0..9)
                .filter_map(|number| keys.next(number))
                .all(|key| key == "0" || key == "1")
        );
        assert_eq!(Keys::new(KeyDistribution::None, 0).next(5), None);
    }
}

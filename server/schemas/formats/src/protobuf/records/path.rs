//! The path before a payload: a count and that many indexes of nested messages, all as zigzag varints. A count of
//! zero stands for the first message.
//!
//! Java's serializer counts the messages in the stored text. Go's counts those in its descriptor, which has one more
//! for each map. So here, the index 1 is Java's `Refunded` and Go's `Paid`:
//!
//! ```text
//! message Event { map<string, string> labels = 1; message Paid {…} message Refunded {…} }
//! ```

use prost_reflect::prost::encoding::{decode_varint, encode_varint};

use crate::protobuf::model::{self, File, Message};

/// How many meanings of a path are tried, since each one decodes the payload.
const MAX_MEANINGS: usize = 16;
const FIRST_MESSAGE: [u8; 1] = [0];
/// The first byte of a field with the number 1.
const LOWEST_KEY: u8 = 8;

/// The full names of the one or more messages that the path can mean, the likeliest first, and the payload.
pub(super) fn read<'a>(file: &File, data: &'a [u8]) -> Option<(Vec<String>, &'a [u8])> {
    let mut payload = data;
    if let Some(names) = take(file, &mut payload) {
        return Some((names, payload));
    }
    // KafkaJS's serializer writes no path.
    if data.first().is_none_or(|byte| *byte >= LOWEST_KEY) {
        return Some((take(file, &mut &FIRST_MESSAGE[..])?, data));
    }
    None
}

fn take(file: &File, data: &mut &[u8]) -> Option<Vec<String>> {
    let mut meanings = vec![(model::package(file), &file.message_type)];
    let count = take_number(data)?;
    for _ in 0..count.max(1) {
        let index = if count == 0 { 0 } else { take_number(data)? };
        let deeper = meanings.iter().flat_map(|(scope, messages)| {
            at(messages, index).map(move |it| (format!("{scope}.{}", it.name()), &it.nested_type))
        });
        meanings = deeper.take(MAX_MEANINGS).collect();
        if meanings.is_empty() {
            return None;
        }
    }
    Some(meanings.into_iter().map(|(name, _)| name).collect())
}

fn take_number(data: &mut &[u8]) -> Option<usize> {
    let zigzag = decode_varint(data).ok()?;
    zigzag.is_multiple_of(2).then_some((zigzag / 2) as usize)
}

/// The messages that `index` can mean. The stored text has all fields first, so it does not show how many maps came
/// before a message in the producer's file.
fn at(messages: &[Message], index: usize) -> impl Iterator<Item = &Message> {
    let written = messages.partition_point(|message| !model::is_implicit_entry(message));
    let (written, entries) = messages.split_at(written);
    let counted_entries = std::iter::once(0).chain((1..=entries.len().min(index)).rev());
    counted_entries.filter_map(move |counted| written.get(index - counted))
}

/// The path as Java counts, or `None` if the file does not declare the message.
pub(super) fn write(file: &File, full_name: &str) -> Option<Vec<u8>> {
    let name = match file.package() {
        "" => full_name,
        package => full_name.strip_prefix(package)?.strip_prefix('.')?,
    };
    let mut indexes = Vec::new();
    let mut messages = &file.message_type;
    for part in name.split('.') {
        let is_part = |it: &Message| it.name() == part && !model::is_implicit_entry(it);
        let index = messages.iter().position(is_part)?;
        indexes.push(index);
        messages = &messages[index].nested_type;
    }
    if indexes == [0] {
        return Some(FIRST_MESSAGE.to_vec());
    }
    let mut data = Vec::new();
    for number in std::iter::once(indexes.len()).chain(indexes) {
        encode_varint(2 * number as u64, &mut data);
    }
    Some(data)
}

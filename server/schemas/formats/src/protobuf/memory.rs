//! Limits the memory of the libraries. prost-reflect needs up to 1 KiB for two bytes, so data is measured first.

use prost_reflect::prost::encoding::{self as wire, WireType};
use prost_reflect::{DynamicMessage, Kind, MessageDescriptor};

use super::Error;
use crate::{Limit, Result};

/// The limit of Protobuf's own libraries on messages within messages.
const MAX_DEPTH: usize = 100;
pub(super) const MAX_FILE_BYTES: usize = 80 << 20;
/// A record gets this much, or as much as its JSON may take.
pub(super) const RECORD_BYTES: usize = 40 << 20;
/// What prost-reflect takes for a message, a field, and an item of a packed list.
const MESSAGE_BYTES: usize = 700;
const FIELD_BYTES: usize = 100;
const ITEM_BYTES: usize = 64;

/// The memory for parsing a file of `length` bytes. The registry judges by the length whether it has room.
pub(super) fn for_file(length: usize) -> usize {
    MAX_FILE_BYTES.min((24 << 20) + 60 * length)
}

pub(super) fn check_depth(depth: usize) -> Result<()> {
    if depth > MAX_DEPTH {
        return Err(Limit::Depth(MAX_DEPTH).into());
    }
    Ok(())
}

/// The bytes that are left. A step of a search costs a byte too, so this also limits the time.
pub(super) struct Memory(pub(super) usize);

impl Memory {
    pub(super) fn spend(&mut self, bytes: usize) -> Result<()> {
        self.0 = self.0.checked_sub(bytes).ok_or(Error::Memory)?;
        Ok(())
    }

    /// Decodes a message that lies within `depth` others.
    pub(super) fn decode(
        &mut self,
        kind: &MessageDescriptor,
        data: &[u8],
        depth: usize,
    ) -> Result<DynamicMessage> {
        self.measure(Some(kind), &mut { data }, depth)?;
        Ok(DynamicMessage::decode(kind.clone(), data).map_err(Error::Malformed)?)
    }

    /// Takes a message or a group from `data`, and pays for decoding it. An unknown group has no type.
    fn measure(
        &mut self,
        message: Option<&MessageDescriptor>,
        data: &mut &[u8],
        depth: usize,
    ) -> Result<()> {
        check_depth(depth)?;
        self.spend(MESSAGE_BYTES)?;
        while !data.is_empty() {
            let (number, wire_type) = wire::decode_key(data).map_err(Error::Malformed)?;
            self.spend(FIELD_BYTES)?;
            let kind = match message {
                Some(message) => self.find_kind(message, number)?,
                None => None,
            };
            let inner = kind.as_ref().and_then(Kind::as_message);
            match wire_type {
                WireType::EndGroup => break,
                WireType::StartGroup => self.measure(inner, data, depth + 1)?,
                WireType::LengthDelimited => {
                    let length = wire::decode_varint(data).map_err(Error::Malformed)? as usize;
                    let mut content = data.split_off(..length).ok_or(Error::Truncated)?;
                    match kind.as_ref().map(Kind::wire_type) {
                        _ if inner.is_some() => self.measure(inner, &mut content, depth + 1)?,
                        None | Some(WireType::LengthDelimited) => self.spend(2 * length)?,
                        Some(WireType::Varint) => self.spend(ITEM_BYTES * length)?,
                        Some(_) => self.spend(ITEM_BYTES * length / size_of::<u32>())?,
                    }
                }
                _ => wire::skip_field(wire_type, number, data, Default::default())
                    .map_err(Error::Malformed)?,
            }
        }
        Ok(())
    }

    /// The type of a field. prost-reflect goes through all extensions, and all members of the field's oneof.
    fn find_kind(&mut self, message: &MessageDescriptor, number: u32) -> Result<Option<Kind>> {
        self.spend(message.extensions().len())?;
        let Some(field) = message.get_field(number) else {
            return Ok(message.get_extension(number).map(|it| it.kind()));
        };
        self.spend(field.containing_oneof().map_or(0, |it| it.fields().len()))?;
        Ok(Some(field.kind()))
    }
}

/// The bytes of the fields that the message's type lacks.
pub(super) fn unknown_fields(message: &DynamicMessage) -> Vec<u8> {
    let mut data = Vec::new();
    message.unknown_fields().for_each(|it| it.encode(&mut data));
    data
}

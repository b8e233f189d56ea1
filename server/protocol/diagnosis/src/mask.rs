//! What stands for a client that a viewer may not see.
//!
//! The rules link a group's member to a connection by their client ids. A *mask* lets them do so without the ids. It
//! is a [`Client`] without a host, whose other fields have up to two hashes:
//!
//! - `user` has a hash under a [`MaskKey`], which brokers share and viewers lack, so a viewer cannot compute it for a
//!   guessed id.
//! - `id` has twelve bits of an unkeyed hash, but only for the member of a group. It links the member to the viewer's own
//!   clients, which are not masked. It reveals nothing, because DescribeGroups gives the same viewer the member's id.

use ring::hmac;

use crate::Client;

/// Separates the name of a key from a hash under it.
const SEPARATOR: char = ':';

pub struct MaskKey {
    key: hmac::Key,
    /// Tells keys apart, because two brokers have different ones for a moment when the secret changes.
    name: String,
}

impl MaskKey {
    pub fn new(secret: &[u8]) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
        // No client id is these bytes, which are not UTF-8.
        let name = keyed_hash(&key, b"\xff");
        Self { key, name }
    }
}

fn keyed_hash(key: &hmac::Key, bytes: &[u8]) -> String {
    let hash = hmac::sign(key, bytes);
    let first = hash.as_ref().iter().take(6);
    let number = first.fold(0, |number, byte| (number << 8) | u64::from(*byte));
    format!("{number:012x}")
}

impl Client {
    /// The mask of any client.
    pub(crate) fn masked(&self, key: &MaskKey) -> Self {
        let [.., id] = self.family();
        let hash = keyed_hash(&key.key, id.as_bytes());
        Self {
            user: format!("{}{SEPARATOR}{hash}", key.name),
            ..Self::default()
        }
    }

    /// The mask of a group's member.
    pub(crate) fn masked_member(&self, key: &MaskKey) -> Self {
        Self {
            id: self.unkeyed_hash(),
            ..self.masked(key)
        }
    }

    fn unkeyed_hash(&self) -> String {
        let [.., id] = self.family();
        let step = |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        let hash = id.bytes().fold(0x811c_9dc5, step);
        format!("{:03x}", (hash ^ (hash >> 12)) & 0xfff)
    }

    pub fn is_masked(&self) -> bool {
        self.host.is_empty()
    }

    /// Whether two may be one client. Equal ids prove nothing, because most clients keep their library's default. Hosts
    /// are not compared, because two brokers may see one client at different addresses.
    pub fn may_be(&self, other: &Self) -> bool {
        match (self.is_masked(), other.is_masked()) {
            (false, false) => self.id == other.id,
            // A mask without the unkeyed hash fits no client that is shown: it was hidden for having another login.
            (true, false) => self.id == other.unkeyed_hash(),
            (false, true) => other.may_be(self),
            (true, true) => match [self, other].map(|mask| mask.user.split_once(SEPARATOR)) {
                [Some((key, hash)), Some((other_key, other_hash))] if key == other_key => {
                    hash == other_hash
                }
                _ => self.id.is_empty() || other.id.is_empty() || self.id == other.id,
            },
        }
    }
}

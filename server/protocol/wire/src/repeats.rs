//! Requests that name one thing again and again.

use std::collections::HashMap;
use std::hash::Hash;

use kafka_protocol::ResponseError;

/// The most times that one response describes the same key.
const MAX_DESCRIPTIONS: u8 = 2;

/// What a response has described so far. A name takes a few bytes and a description any number, so without this bound a
/// response could be the broker's state many thousand times over.
#[derive(Debug)]
pub struct Repeats<K>(HashMap<K, u8>);

impl<K> Default for Repeats<K> {
    fn default() -> Self {
        Repeats(HashMap::new())
    }
}

impl<K: Hash + Eq> Repeats<K> {
    /// Counts a description of `key`.
    ///
    /// # Errors
    /// INVALID_REQUEST, for that entry of the response, if `key` has been described twice already.
    pub fn admit(&mut self, key: K) -> Result<(), ResponseError> {
        let count = self.0.entry(key).or_default();
        if *count == MAX_DESCRIPTIONS {
            return Err(ResponseError::InvalidRequest);
        }
        *count += 1;
        Ok(())
    }
}

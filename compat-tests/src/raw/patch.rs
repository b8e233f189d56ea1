//! Versions that the codec lacks are made by changing the bytes of the one before.

/// `bytes` with `new` in place of the first `old`, if there is one.
#[must_use]
pub fn replaced(bytes: &[u8], old: &[u8], new: &[u8]) -> Vec<u8> {
    match bytes.windows(old.len()).position(|found| found == old) {
        Some(at) => [&bytes[..at], new, &bytes[at + old.len()..]].concat(),
        None => bytes.to_vec(),
    }
}

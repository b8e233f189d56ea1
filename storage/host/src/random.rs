//! Random values.

use uuid::Uuid;

use crate::host;

/// A random UUID.
pub fn uuid() -> Uuid {
    host::with(|host| host.random_uuid())
}

/// 32 random bits.
pub fn u32() -> u32 {
    // The first field of a UUID has no fixed bits.
    uuid().as_fields().0
}

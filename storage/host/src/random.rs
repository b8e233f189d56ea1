//! Random values.

use uuid::Uuid;

use crate::host;

pub fn uuid() -> Uuid {
    host::with(|host| host.random_uuid())
}

pub fn u32() -> u32 {
    // The first field of a UUID has no fixed bits.
    uuid().as_fields().0
}

//! Ties a guard, such as a share of a memory budget, to the life of a buffer.

/// A buffer and a guard that is dropped with it. As the owner of a `Bytes`, it keeps the guard until the last slice of
/// the buffer has been sent or dropped.
pub struct Guarded<B, G>(pub B, pub G);

impl<B: AsRef<[u8]>, G> AsRef<[u8]> for Guarded<B, G> {
    fn as_ref(&self) -> &[u8] {
        self.0.as_ref()
    }
}

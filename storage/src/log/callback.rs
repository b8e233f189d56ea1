//! How a log tells its owner of a change.

use std::fmt;

use parking_lot::Mutex;

/// A function that the owner of a log has registered, if any.
#[derive(Default)]
pub(super) struct Callback(Mutex<Option<Box<dyn Fn() + Send>>>);

impl Callback {
    pub(super) fn set(&self, callback: impl Fn() + Send + 'static) {
        *self.0.lock() = Some(Box::new(callback));
    }

    pub(super) fn call(&self) {
        self.0.lock().iter().for_each(|callback| callback());
    }
}

impl fmt::Debug for Callback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Callback")
    }
}

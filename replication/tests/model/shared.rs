//! Copy on write, so that a copy of the cluster costs only as much as the next event changes.

use std::ops::{Deref, DerefMut};
use std::rc::Rc;

/// A value that its clones share until one of them is changed.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shared<T>(Rc<T>);

impl<T> Shared<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Rc::new(value))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        Rc::make_mut(&mut self.0)
    }
}

//! The memory of a coordinator's state, added up by a walk over it.
//!
//! The crates that derive such sizes count a B-tree by its entries. Most of ours have a few entries in a node for eleven.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::mem::needs_drop;
use std::sync::Arc;

use bytes::Bytes;
use highwater_storage::TopicPartition;

/// A value whose memory is counted.
pub trait Footprint {
    /// About the bytes that it has allocated. What it shares with others is divided among them.
    fn heap_bytes(&self) -> usize {
        0
    }
}

/// Implements [`Footprint`] for structs, as the sum of the fields before the semicolon. Those behind it allocate nothing
/// that clients can enlarge. All have to be named, so a new field does not compile until it is put on one side.
#[macro_export]
#[doc(hidden)]
macro_rules! footprint {
    ($($type:ident { $($counted:ident),* ; $($flat:ident),* })*) => {$(
        impl $crate::Footprint for $type {
            fn heap_bytes(&self) -> usize {
                let Self { $($counted,)* $($flat: _,)* } = self;
                0 $(+ $crate::Footprint::heap_bytes($counted))*
            }
        }
    )*};
}

/// Gives back the memory of a table that has lost most of its entries.
pub fn shrink<K: Eq + std::hash::Hash, V>(table: &mut HashMap<K, V>) {
    if table.capacity() > 4 * table.len() + 16 {
        table.shrink_to(2 * table.len());
    }
}

fn allocation(bytes: usize) -> usize {
    bytes.next_multiple_of(16)
}

fn sum<'a, T: Footprint + 'a>(values: impl IntoIterator<Item = &'a T>) -> usize {
    if needs_drop::<T>() {
        values.into_iter().map(T::heap_bytes).sum()
    } else {
        0
    }
}

/// A node has room for eleven entries. Ascending keys leave six in each, and most states get theirs in that order.
fn tree<Entry>(entries: usize) -> usize {
    let nodes = if entries <= 11 {
        entries.min(1)
    } else {
        entries / 6 + 1
    };
    nodes * allocation(32 + 11 * size_of::<Entry>())
}

fn table<Entry>(capacity: usize) -> usize {
    allocation((capacity * 8).div_ceil(7) * (size_of::<Entry>() + 1))
}

impl Footprint for str {}
impl Footprint for i16 {}
impl Footprint for i32 {}
impl Footprint for i64 {}
impl Footprint for u64 {}
impl Footprint for usize {}
impl Footprint for uuid::Uuid {}
impl Footprint for crate::Growth {}

impl Footprint for String {
    fn heap_bytes(&self) -> usize {
        allocation(self.capacity())
    }
}

impl Footprint for Bytes {
    fn heap_bytes(&self) -> usize {
        allocation(self.len() + 24 * self.len().min(1))
    }
}

impl Footprint for TopicPartition {
    fn heap_bytes(&self) -> usize {
        self.topic.heap_bytes()
    }
}

impl<T: Footprint> Footprint for Option<T> {
    fn heap_bytes(&self) -> usize {
        sum(self)
    }
}

impl<T: Footprint> Footprint for Box<T> {
    fn heap_bytes(&self) -> usize {
        allocation(size_of::<T>()) + T::heap_bytes(self)
    }
}

impl<T: Footprint + ?Sized> Footprint for Arc<T> {
    fn heap_bytes(&self) -> usize {
        let whole = allocation(16 + size_of_val::<T>(self)) + T::heap_bytes(self);
        whole.div_ceil(Arc::strong_count(self))
    }
}

impl<T: Footprint> Footprint for [T] {
    fn heap_bytes(&self) -> usize {
        sum(self)
    }
}

impl<T: Footprint> Footprint for Vec<T> {
    fn heap_bytes(&self) -> usize {
        allocation(self.capacity() * size_of::<T>()) + sum(self)
    }
}

impl<T: Footprint> Footprint for VecDeque<T> {
    fn heap_bytes(&self) -> usize {
        allocation(self.capacity() * size_of::<T>()) + sum(self)
    }
}

impl<T: Footprint> Footprint for BTreeSet<T> {
    fn heap_bytes(&self) -> usize {
        tree::<T>(self.len()) + sum(self)
    }
}

impl<K: Footprint, V: Footprint> Footprint for BTreeMap<K, V> {
    fn heap_bytes(&self) -> usize {
        tree::<(K, V)>(self.len()) + sum(self.keys()) + sum(self.values())
    }
}

impl<T: Footprint> Footprint for HashSet<T> {
    fn heap_bytes(&self) -> usize {
        table::<T>(self.capacity()) + sum(self)
    }
}

impl<K: Footprint, V: Footprint> Footprint for HashMap<K, V> {
    fn heap_bytes(&self) -> usize {
        table::<(K, V)>(self.capacity()) + sum(self.keys()) + sum(self.values())
    }
}

impl<A: Footprint, B: Footprint> Footprint for (A, B) {
    fn heap_bytes(&self) -> usize {
        self.0.heap_bytes() + self.1.heap_bytes()
    }
}

impl<A: Footprint, B: Footprint, C: Footprint> Footprint for (A, B, C) {
    fn heap_bytes(&self) -> usize {
        self.0.heap_bytes() + self.1.heap_bytes() + self.2.heap_bytes()
    }
}

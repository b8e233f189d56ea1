//! Sorting and collecting for code that is not on a hot path, with little machine code.
//!
//! The standard library's sort is compiled anew for each closure, and `collect()` into a B-tree compiles that sort and
//! a bulk build for each type of iterator: some kilobytes and their compile time at every call. The sorts here share
//! one copy, and the B-trees are filled by `insert`. Both are slower, so code that runs for every batch or fetch, or on
//! a large collection under a lock, keeps the standard methods.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// The stable sorts of a slice.
pub trait ColdSort<T> {
    fn cold_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn cold_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.cold_sort_by(|a, b| key(a).cmp(&key(b)));
    }

    fn cold_sort(&mut self)
    where
        T: Ord,
    {
        self.cold_sort_by(T::cmp);
    }
}

impl<T> ColdSort<T> for [T] {
    fn cold_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = sorted_indexes(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        rearrange(order, &mut |a, b| self.swap(a, b));
    }
}

fn sorted_indexes(count: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order = Vec::from_iter(0..count);
    order.sort_by(|a, b| compare(*a, *b));
    order
}

/// Brings the item at `order[index]` to each `index`, one cycle of the permutation after the other.
fn rearrange(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut index = start;
        loop {
            // An index that points to itself is done.
            let source = std::mem::replace(&mut order[index], index);
            if source == start {
                break;
            }
            swap(index, source);
            index = source;
        }
    }
}

/// `FromIterator` for a B-tree. Of equal keys, the first key stays, with the last value.
///
/// Ascending inserts leave the nodes half empty, so a large tree that is kept for long is better built by `collect()`.
pub trait ColdFromIterator<Item> {
    fn cold_from_iter(items: impl IntoIterator<Item = Item>) -> Self;
}

impl<T: Ord> ColdFromIterator<T> for BTreeSet<T> {
    fn cold_from_iter(items: impl IntoIterator<Item = T>) -> Self {
        let mut set = Self::new();
        for item in items {
            set.insert(item);
        }
        set
    }
}

impl<K: Ord, V> ColdFromIterator<(K, V)> for BTreeMap<K, V> {
    fn cold_from_iter(items: impl IntoIterator<Item = (K, V)>) -> Self {
        let mut map = Self::new();
        for (key, value) in items {
            map.insert(key, value);
        }
        map
    }
}

/// `collect()` by [`ColdFromIterator`].
pub trait ColdCollect: Iterator + Sized {
    fn cold_collect<C: ColdFromIterator<Self::Item>>(self) -> C {
        C::cold_from_iter(self)
    }
}

impl<I: Iterator> ColdCollect for I {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_sequence_is_sorted_and_collected_as_by_the_standard_library() {
        for length in 0..=5 {
            for digits in 0..5_u32.pow(length) {
                // The value shows the order of equal keys.
                let item = |place| (digits / 5_u32.pow(place) % 5, place);
                let items = Vec::from_iter((0..length).map(item));
                let (mut cold, mut standard) = (items.clone(), items.clone());
                cold.cold_sort_by_key(|item| item.0);
                standard.sort_by_key(|item| item.0);
                assert_eq!(cold, standard);
                let tree: BTreeMap<_, _> = items.iter().copied().cold_collect();
                assert_eq!(tree, BTreeMap::from_iter(items));
            }
        }
    }
}

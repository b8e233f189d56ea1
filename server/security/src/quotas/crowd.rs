//! Who gives way when there are too many connections of which nothing is known but their address.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Connections by address. Each has a number, and a later one has a higher number.
#[derive(Debug)]
pub struct Crowd<T> {
    by_address: BTreeMap<IpAddr, BTreeMap<u64, T>>,
    size: usize,
}

impl<T> Default for Crowd<T> {
    fn default() -> Self {
        Crowd {
            by_address: BTreeMap::new(),
            size: 0,
        }
    }
}

impl<T> Crowd<T> {
    pub fn size(&self) -> usize {
        self.size
    }

    pub fn size_of(&self, address: IpAddr) -> usize {
        self.by_address.get(&address).map_or(0, BTreeMap::len)
    }

    /// All with their numbers, those of each address from the oldest on.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let all = self.by_address.values().flatten();
        all.map(|(number, connection)| (*number, connection))
    }

    pub fn insert(&mut self, address: IpAddr, number: u64, connection: T) {
        let of_address = self.by_address.entry(address).or_default();
        self.size += usize::from(of_address.insert(number, connection).is_none());
    }

    /// Takes a connection out, if it is there.
    pub fn remove(&mut self, address: IpAddr, number: u64) -> Option<T> {
        let of_address = self.by_address.get_mut(&address)?;
        let connection = of_address.remove(&number)?;
        if of_address.is_empty() {
            self.by_address.remove(&address);
        }
        self.size -= 1;
        Some(connection)
    }

    /// The oldest connection of the address that has most, with that address and its number.
    pub(crate) fn first_to_go(&self) -> Option<(IpAddr, u64, &T)> {
        let oldest = self.by_address.iter().filter_map(|(address, all)| {
            let (number, connection) = all.first_key_value()?;
            Some((all.len(), (*address, *number, connection)))
        });
        let first = oldest.max_by_key(|(count, (_, number, _))| (*count, Reverse(*number)));
        first.map(|(_, found)| found)
    }

    /// Takes out the first to go if there are more than `limit`.
    pub fn displace_above(&mut self, limit: usize) -> Option<T> {
        if self.size <= limit {
            return None;
        }
        let (address, number, _) = self.first_to_go()?;
        self.remove(address, number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_that_has_most_loses_its_oldest_and_among_equals_the_oldest_goes() {
        let mut crowd = Crowd::default();
        for (number, host) in (0..).zip([1, 2, 2, 3, 2]) {
            crowd.insert(IpAddr::from([10, 0, 0, host]), number, number);
        }
        assert_eq!(crowd.displace_above(5), None);
        let gone: Vec<_> = std::iter::from_fn(|| crowd.displace_above(0)).collect();
        assert_eq!(gone, [1, 2, 0, 3, 4]);
        assert!(crowd.by_address.is_empty());
    }
}

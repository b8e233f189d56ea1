//! Java's behaviour, where it shows on the wire or on disk.

/// `String.hashCode` of Java: over UTF-16 code units, wrapping.
pub fn java_hash(text: &str) -> i32 {
    text.encode_utf16().fold(0_i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    })
}

/// Sorts groups, or the members of a group, by their ids as Kafka's coordinator lists them. It walks a table in which
/// Fibonacci hashing gives each id its slot; where ids share a slot there, their order can differ.
pub fn sort_as_coordinator<T>(items: &mut [T], id: impl Fn(&T) -> &str) {
    const TWO_TO_THE_64_BY_GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
    items.sort_by_cached_key(|item| {
        (java_hash(id(item)) as u64).wrapping_mul(TWO_TO_THE_64_BY_GOLDEN_RATIO)
    });
}

/// Kafka's hash of a key (Austin Appleby's MurmurHash2 with Kafka's seed).
pub fn murmur2(data: &[u8]) -> i32 {
    const SEED: u32 = 0x9747_b28c;
    const M: u32 = 0x5bd1_e995;
    let mut h = SEED ^ data.len() as u32;
    let (words, rest) = data.as_chunks::<4>();
    for word in words {
        let mut k = u32::from_le_bytes(*word).wrapping_mul(M);
        k ^= k >> 24;
        h = h.wrapping_mul(M) ^ k.wrapping_mul(M);
    }
    for (index, byte) in rest.iter().enumerate().rev() {
        h ^= u32::from(*byte) << (8 * index);
    }
    if !rest.is_empty() {
        h = h.wrapping_mul(M);
    }
    h ^= h >> 13;
    h = h.wrapping_mul(M);
    (h ^ (h >> 15)) as i32
}

/// The partition to which Java's producer sends a record with this key.
pub fn partition_of_key(key: &[u8], partitions: usize) -> usize {
    (murmur2(key) & i32::MAX) as usize % partitions.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_in_the_order_in_which_kafka_lists_them() {
        for expected in [["grp-4", "grp-1"], ["member-2", "member-1"]] {
            let mut ids = [expected[1], expected[0]];
            sort_as_coordinator(&mut ids, |id| id);
            assert_eq!(ids, expected);
        }
    }

    #[test]
    fn the_hash_is_javas() {
        assert_eq!(java_hash(""), 0);
        assert_eq!(java_hash("a"), 97);
        assert_eq!(java_hash("hello world"), 1_794_106_052);
    }
}

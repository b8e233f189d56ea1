//! Which partition a record goes to.

use crc::{CRC_32_ISO_HDLC, Crc};
use highwater_wire::java::partition_of_key;

static CRC32: Crc<u32> = Crc::<u32>::new(&CRC_32_ISO_HDLC);

/// librdkafka's partitioners. Those without `Random` in their name hash a null key as an empty one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Partitioning {
    Random,
    Consistent,
    /// librdkafka's default. It takes an empty key for a null one.
    ConsistentRandom,
    Murmur2,
    /// The Java client's, and the default here.
    Murmur2Random,
    Fnv1a,
    Fnv1aRandom,
}

/// Partitions records by the hash of their key. The others stick to one partition for `batch.size` bytes (KIP-794),
/// preferring partitions that have a leader.
#[derive(Debug)]
pub(super) struct Partitioner {
    partitioning: Partitioning,
    batch_size: usize,
    sticky: Option<usize>,
    sticky_bytes: usize,
}

impl Partitioner {
    pub(super) fn new(partitioning: Partitioning, batch_size: usize) -> Self {
        Partitioner {
            partitioning,
            batch_size,
            sticky: None,
            sticky_bytes: 0,
        }
    }

    /// Chooses the partition for a record of size `bytes`. `leaders` has the leader of each partition.
    pub(super) fn choose(
        &mut self,
        key: Option<&[u8]>,
        bytes: usize,
        leaders: &[Option<i32>],
        random: impl FnOnce() -> u32,
    ) -> usize {
        use Partitioning::*;

        let (count, hashed) = (leaders.len().max(1), key.unwrap_or_default());
        match (self.partitioning, key) {
            (Consistent, _) | (ConsistentRandom, Some([_, ..])) => {
                CRC32.checksum(hashed) as usize % count
            }
            (Murmur2, _) | (Murmur2Random, Some(_)) => partition_of_key(hashed, count),
            (Fnv1a, _) | (Fnv1aRandom, Some(_)) => fnv1a(hashed) as usize % count,
            (Random, Some(_)) => any_partition(leaders, random()),
            _ => self.sticky(bytes, || any_partition(leaders, random())),
        }
    }

    /// The partition that the last record without a key went to.
    pub(super) fn sticky_partition(&self) -> Option<usize> {
        self.sticky
    }

    fn sticky(&mut self, bytes: usize, next: impl FnOnce() -> usize) -> usize {
        if self.sticky_bytes >= self.batch_size {
            self.sticky = None;
            self.sticky_bytes = 0;
        }
        self.sticky_bytes += bytes;
        *self.sticky.get_or_insert_with(next)
    }
}

/// A random partition, with a leader if any has one.
fn any_partition(leaders: &[Option<i32>], random: u32) -> usize {
    let (random, count) = (random as usize, leaders.len().max(1));
    let first_choice = random % count;
    if leaders.get(first_choice).is_some_and(Option::is_some) {
        return first_choice;
    }
    let led = Vec::from_iter((0..leaders.len()).filter(|index| leaders[*index].is_some()));
    match led.len() {
        0 => first_choice,
        led_count => led[random / count % led_count],
    }
}

/// The 32-bit FNV-1a hash, made positive as Sarama and librdkafka do.
fn fnv1a(key: &[u8]) -> u32 {
    const OFFSET_BASIS: u32 = 0x811c_9dc5;
    const PRIME: u32 = 0x0100_0193;
    let step = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(PRIME);
    (key.iter().fold(OFFSET_BASIS, step) as i32).unsigned_abs()
}

#[cfg(test)]
mod tests {
    use highwater_wire::java::murmur2;

    use super::*;

    #[test]
    fn the_hash_is_kafkas() {
        for (key, hash) in [
            ("21", -973_932_308),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829),
            (
                "lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8",
                -58_897_971,
            ),
        ] {
            assert_eq!(murmur2(key.as_bytes()), hash, "{key}");
        }
        assert_eq!(murmur2(b"abc"), 479_470_107);
    }

    #[test]
    fn records_without_a_key_stay_for_a_batch() {
        let leaders = [Some(1); 3];
        let mut partitioner = Partitioner::new(Partitioning::Murmur2Random, 100);
        assert_eq!(partitioner.choose(None, 60, &leaders, || 4), 1);
        assert_eq!(partitioner.choose(None, 60, &leaders, || 0), 1);
        assert_eq!(partitioner.choose(None, 60, &leaders, || 2), 2);
        assert_eq!(partitioner.choose(None, 60, &leaders, || 0), 2);
    }

    #[test]
    fn partitions_with_a_leader_are_preferred_where_no_key_decides() {
        let chosen = |leaders: &[Option<i32>], key: Option<&[u8]>, random: u32| {
            Partitioner::new(Partitioning::Murmur2Random, 100).choose(key, 1, leaders, || random)
        };
        let leaders = [None, Some(1), None, Some(2)];
        assert_eq!(
            [0, 1, 2, 3, 4, 5, 6, 7].map(|random| chosen(&leaders, None, random)),
            [1, 1, 1, 3, 3, 1, 3, 3]
        );
        assert_eq!(
            chosen(&leaders, Some(b"foobar"), 0),
            chosen(&[Some(1); 4], Some(b"foobar"), 1)
        );
        assert_eq!(
            [0, 1, 2].map(|random| chosen(&[None, None], None, random)),
            [0, 1, 0]
        );
    }
}

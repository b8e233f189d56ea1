//! What a start reads from the bytes of a journal.

use bytes::Bytes;
use uuid::Uuid;

use super::format::{Contents, Entry, Numbers, encode_round};
use super::{Place, Tail};
use crate::record_batch::{BatchHeader, RecordBatchBuilder};
use crate::types::{TopicId, TopicPartition};

fn name() -> TopicPartition {
    TopicPartition::new("t", 3)
}

fn batch(offset: i64, value: &[u8]) -> Bytes {
    let mut builder = RecordBatchBuilder::new().base_offset(offset);
    builder.append(0, None, Some(value));
    builder.build().unwrap()
}

/// A batch with `value` for each of the `offsets`.
fn tail(offsets: std::ops::Range<i64>, value: &[u8]) -> Tail {
    let previous = BatchHeader::parse(&batch(offsets.start - 1, value)).unwrap();
    let position = offsets.start as u32 * previous.size_in_bytes() as u32;
    Tail {
        topic_id: TopicId(Uuid::from_u128(9)),
        place: Place::behind(&previous, 0, position),
        batches: offsets.flat_map(|offset| batch(offset, value)).collect(),
    }
}

fn round(file_id: u64, own: u64, entry: Entry<&Tail>) -> Vec<u8> {
    let last_synced = own - 1;
    let entries = [(&name(), entry)];
    encode_round(file_id, Numbers { own, last_synced }, entries.into_iter())
}

/// The rounds with these numbers, each of which has the offset of its number.
fn rounds(file_id: u64, numbers: std::ops::Range<u64>) -> Vec<u8> {
    let tail = |own| tail(own as i64..own as i64 + 1, b"v");
    Vec::from_iter(numbers.flat_map(|own| round(file_id, own, Entry::Tail(&tail(own)))))
}

/// The end offsets of the tails in `files`, and whether they are damaged.
fn read(files: &[(u64, &[u8])]) -> (Vec<i64>, bool) {
    let files = files
        .iter()
        .map(|(id, it)| (*id, Bytes::copy_from_slice(it)));
    let mut contents = Contents::of(&Vec::from_iter(files));
    let tails = contents.tails.remove(&name()).unwrap_or_default();
    let ends = tails.iter().map(|tail| tail.end().previous.next_offset);
    (ends.collect(), contents.is_damaged)
}

#[test]
fn tails_are_read_as_written_and_in_the_order_of_their_rounds() {
    let written = tail(4..7, b"v");
    let contents = Contents::of(&[(7, round(7, 1, Entry::Tail(&written)).into())]);
    assert_eq!(contents.tails[&name()], [written]);
    let (older, newer) = (rounds(9, 1..3), rounds(7, 3..4));
    assert_eq!(read(&[(7, &newer), (9, &older)]), (vec![2, 3, 4], false));
}

/// Every later release has to replay a journal of this one.
#[test]
fn a_round_has_the_released_layout() {
    let written = tail(4..5, b"v");
    let (previous, size) = (&batch(3, b"v"), written.batches.len() as u32);
    let fields: [&[u8]; 13] = [
        &2u64.to_be_bytes(),
        &1u64.to_be_bytes(),
        &[0, 1, b't'],
        &name().partition.to_be_bytes(),
        &4i64.to_be_bytes(),
        &size.to_be_bytes(),
        &9u128.to_be_bytes(),
        &0i64.to_be_bytes(),
        &(4 * size).to_be_bytes(),
        &size.to_be_bytes(),
        &previous[12..16],
        &previous[17..21],
        &written.batches,
    ];
    let body = fields.concat();
    let frame = [crc32c::crc32c(&body), body.len() as u32].map(u32::to_be_bytes);
    let bytes = [&7u64.to_be_bytes(), frame.as_flattened(), &body].concat();
    let contents = Contents::of(&[(7, bytes.into())]);
    assert_eq!(contents.tails[&name()], [written]);
}

#[test]
fn a_torn_last_round_is_no_loss_and_any_damage_before_it_is_one() {
    let (older, newer) = (rounds(9, 1..3), rounds(7, 3..5));
    let last = newer.len() / 2;
    for len in last..newer.len() {
        assert_eq!(
            read(&[(9, &older), (7, &newer[..len])]),
            (vec![2, 3, 4], false)
        );
    }
    for at in 0..older.len() + newer.len() {
        let mut both = [&older[..], &newer].concat();
        both[at] ^= 0x10;
        let (older, newer) = both.split_at(older.len());
        let (ends, is_damaged) = read(&[(9, older), (7, newer)]);
        assert_eq!(
            (ends.len(), is_damaged),
            (3, at < older.len() + last),
            "{at}"
        );
    }
}

#[test]
fn neither_the_rounds_of_a_files_earlier_use_nor_records_pass_for_rounds() {
    let mut reused = rounds(9, 1..5);
    let new = rounds(7, 9..10);
    reused[..new.len()].copy_from_slice(&new);
    assert_eq!(read(&[(7, &reused)]), (vec![10], false));
    let nested = tail(1..2, &rounds(7, 2..3));
    assert_eq!(
        read(&[(7, &round(7, 1, Entry::Tail(&nested)))]),
        (vec![2], false)
    );
}

#[test]
fn a_cut_ends_the_earlier_tails_and_not_the_later_ones() {
    let file = [
        round(7, 1, Entry::Tail(&tail(1..3, b"v"))),
        round(7, 2, Entry::Tail(&tail(3..6, b"v"))),
        round(7, 3, Entry::Tail(&tail(6..7, b"v"))),
        round(7, 4, Entry::Cut(4)),
        round(7, 5, Entry::Tail(&tail(5..9, b"w"))),
    ];
    assert_eq!(read(&[(7, &file.concat())]), (vec![3, 4, 9], false));
}

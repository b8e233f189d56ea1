//! Dead letters as records, with Kafka's headers (KIP-1191).

use bytes::Bytes;
use highwater_storage::record_batch::RecordBatchBuilder;

/// The most that the length, attributes, deltas and field lengths of a letter's record take.
const RECORD_OVERHEAD_BYTES: usize = 48;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadLetterCause {
    /// A member rejected it.
    Rejected,
    /// It was delivered as often as the group allows.
    OverLimit,
}

/// A record that a share group has given up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    pub offset: i64,
    pub delivery_count: i16,
    pub cause: DeadLetterCause,
    /// Its key, if that is to be copied.
    pub key: Option<Bytes>,
    /// Its value, if that is to be copied.
    pub value: Option<Bytes>,
}

/// The share partition that letters come from.
#[derive(Clone, Copy, Debug)]
pub struct DeadLetterSource<'a> {
    pub group_id: &'a str,
    pub topic: &'a str,
    pub partition: i32,
}

impl DeadLetter {
    pub(super) fn has_copy(&self) -> bool {
        self.key.is_some() || self.value.is_some()
    }

    fn headers(&self, source: DeadLetterSource<'_>) -> [(&'static str, String); 6] {
        let message = match self.cause {
            DeadLetterCause::Rejected => "Offset rejected by client.",
            DeadLetterCause::OverLimit => "Offset delivery count exceeded the threshold.",
        };
        let count = self.delivery_count;
        [
            ("__dlq.errors.topic", source.topic.to_owned()),
            ("__dlq.errors.partition", source.partition.to_string()),
            ("__dlq.errors.offset", self.offset.to_string()),
            ("__dlq.errors.group", source.group_id.to_owned()),
            ("__dlq.errors.delivery.count", count.to_string()),
            ("__dlq.errors.message", message.to_owned()),
        ]
    }
}

/// A batch of the first letters, as many as surely fit into `max_bytes`, and one at least.
pub(super) fn first_batch(
    source: DeadLetterSource<'_>,
    letters: &[DeadLetter],
    max_bytes: usize,
    now_ms: i64,
) -> RecordBatchBuilder {
    let mut batch = RecordBatchBuilder::new();
    for letter in letters {
        let headers = letter.headers(source);
        let (key, value) = (letter.key.as_deref(), letter.value.as_deref());
        let bytes = RECORD_OVERHEAD_BYTES
            + key.into_iter().chain(value).map(<[u8]>::len).sum::<usize>()
            + (headers.iter().map(|(name, text)| name.len() + text.len())).sum::<usize>();
        if batch.records_count() > 0 && batch.uncompressed_size_in_bytes() + bytes > max_bytes {
            break;
        }
        let headers = headers.each_ref();
        let headers = headers.map(|(name, text)| (name.as_bytes(), Some(text.as_bytes())));
        batch.append_with_headers(now_ms, key, value, &headers);
    }
    batch
}

#[cfg(test)]
mod tests {
    use highwater_storage::record_batch::{DecompressLimits, decode_records};

    use super::*;

    const SOURCE: DeadLetterSource<'_> = DeadLetterSource {
        group_id: "g",
        topic: "jobs",
        partition: 3,
    };

    fn letter(offset: i64, value_bytes: usize) -> DeadLetter {
        DeadLetter {
            offset,
            delivery_count: 2,
            cause: DeadLetterCause::Rejected,
            key: Some("k".into()),
            value: Some(vec![0; value_bytes].into()),
        }
    }

    #[test]
    fn a_letter_has_kafkas_headers() {
        let batch = first_batch(SOURCE, &[letter(17, 1)], 1000, 5).build();
        let batch = batch.unwrap();
        let mut records = decode_records(&batch, DecompressLimits::default()).unwrap();
        let record = records.next().unwrap().unwrap();
        let text = |bytes: &Bytes| String::from_utf8(bytes.to_vec()).unwrap();
        let headers = record.headers.iter();
        let headers = headers.map(|it| text(&it.key) + "=" + &text(it.value.as_ref().unwrap()));
        let expected = [
            "topic=jobs",
            "partition=3",
            "offset=17",
            "group=g",
            "delivery.count=2",
            "message=Offset rejected by client.",
        ];
        let expected = expected.map(|header| format!("__dlq.errors.{header}"));
        assert_eq!(Vec::from_iter(headers), expected);
        assert_eq!(record.key.unwrap(), "k");
    }

    #[test]
    fn only_a_batch_of_one_letter_can_be_too_large() {
        let letters = Vec::from_iter((0..40).map(|offset| letter(offset, 200)));
        for max_bytes in (0..20_000).step_by(37) {
            let batch = first_batch(SOURCE, &letters, max_bytes, 5);
            let count = batch.records_count();
            assert!(count == 1 || batch.build().unwrap().len() <= max_bytes);
            assert!(count >= (max_bytes / 500).clamp(1, 40));
        }
    }
}

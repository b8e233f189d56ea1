//! Compressed payloads whose framing consumers cannot read.

use super::*;

#[test]
fn a_truncated_payload_is_refused_in_every_codec() {
    for codec in ALL_CODECS {
        let batch = two_records(builder().compression(CompressionCodec::from(codec)));
        let payload = &batch[BATCH_HEADER_BYTES..];
        for target in [None, Some(Compression::None.into())] {
            let rules = ValidationRules {
                codec: target,
                ..rules()
            };
            for end in 0..=payload.len() {
                let result = validate_by(&raw(&payload[..end], 2, codec), &rules);
                assert_eq!(result.is_ok(), end == payload.len(), "{codec:?} at {end}");
            }
        }
    }
}

#[test]
fn faulty_lz4_frames_are_refused_but_read_where_they_are_stored() {
    let plain = two_records(builder());
    let block = |data: &[u8]| [&[data.len() as u8, 0, 0, 0x80], data].concat();
    let (first, second) = plain[BATCH_HEADER_BYTES..].split_at(5);
    let (first, second, empty) = (block(first), block(second), block(&[]));
    let (header, end) = (b"\x04\x22\x4d\x18\x60\x40\x82", &[0; 4]);
    let batch = |parts: &[&[u8]]| raw(&parts.concat(), 2, Compression::Lz4);
    let records = |batch: &Bytes| -> Vec<Record> {
        decode_records(batch, DecompressLimits::default())
            .unwrap()
            .map(Result::unwrap)
            .collect()
    };
    validate(&batch(&[header, &first, &second, end])).unwrap();
    validate(&batch(&[header, &first, &second, &empty, end])).unwrap();
    for faulty in [
        batch(&[header, &first, &second]),
        batch(&[header, &first, &second, &end[..2]]),
        batch(&[header, &first, &second, end, b"trailing"]),
        batch(&[header, &first, end, header, &second, end]),
        batch(&[header, &first, &empty, &second, end]),
    ] {
        assert_corrupt(&faulty);
        assert_eq!(records(&faulty), records(&plain));
    }
}

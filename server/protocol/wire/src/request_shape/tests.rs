//! Smallest requests built from the schemas, and what becomes of them when a count is wrong.

mod fuzz;

use std::ops::Range;

use bytes::Bytes;
use kafka_protocol::messages::{
    ApiKey, InitProducerIdRequest, OffsetCommitRequest, OffsetFetchRequest, RequestKind,
};
use kafka_protocol::protocol::Message;
use proptest::prelude::*;

use super::error::{MAX_ELEMENTS, MAX_TEXT_BYTES};
use super::*;
use crate::decode::DecodeError;
use crate::messages::recoded;
use crate::schema::{Field, Kind};

/// A request with one element in every array, and where its counts are.
#[derive(Default)]
struct Sample {
    bytes: Vec<u8>,
    counts: Vec<usize>,
    /// Where values with a length are, and the bytes of a length before flexible versions.
    values: Vec<(Range<usize>, usize)>,
    markers: Vec<usize>,
    api_version: i16,
    is_flexible: bool,
}

impl Sample {
    fn of(api: Api, api_version: i16) -> Self {
        let is_flexible = api.is_flexible(api_version);
        let mut sample = Sample {
            api_version,
            is_flexible,
            ..Sample::default()
        };
        sample.fields(api.request());
        sample
    }

    fn element(&mut self, field: &Field) {
        match (field.kind.width(), field.kind) {
            (Some(bytes), _) => self.bytes.extend(std::iter::repeat_n(0, bytes)),
            (_, Kind::String) => self.value(2, |sample| sample.bytes.push(b'a')),
            (_, Kind::Bytes) => self.value(4, |sample| sample.bytes.push(b'a')),
            _ => {
                if field.has_null_marker() {
                    self.markers.push(self.bytes.len());
                    self.bytes.push(1);
                }
                self.fields(field.fields);
            }
        }
    }

    /// A value of length one, which takes `classic` bytes before flexible versions.
    fn value(&mut self, classic: usize, put: impl FnOnce(&mut Self)) {
        let start = self.bytes.len();
        if self.is_flexible {
            self.bytes.push(2);
        } else {
            self.bytes
                .extend_from_slice(&1_i32.to_be_bytes()[4 - classic..]);
        }
        put(self);
        self.values.push((start..self.bytes.len(), classic));
    }

    fn fields(&mut self, fields: &'static [Field]) {
        let version = self.api_version;
        for field in fields.iter().filter(|field| field.is_mandatory_in(version)) {
            if field.is_array {
                self.counts.push(self.bytes.len());
                self.value(4, |sample| sample.element(field));
            } else {
                self.element(field);
            }
        }
        if self.is_flexible {
            self.bytes.push(0);
        }
    }

    /// The request with `count` in the place of one of its counts.
    fn with_count(&self, place: usize, count: i32) -> Vec<u8> {
        let length_bytes = if self.is_flexible { 1 } else { 4 };
        self.with(place..place + length_bytes, count, 4)
    }

    /// The request with `length` in the place of some of its bytes.
    fn with(&self, range: Range<usize>, length: i32, classic: usize) -> Vec<u8> {
        let mut bytes = self.bytes[..range.start].to_vec();
        if self.is_flexible {
            let mut value = length.cast_unsigned().wrapping_add(1);
            while value >= 0x80 {
                bytes.push(value as u8 | 0x80);
                value >>= 7;
            }
            bytes.push(value as u8);
        } else if classic == 2 {
            let length = i16::try_from(length).unwrap_or(i16::MIN);
            bytes.extend(length.to_be_bytes());
        } else {
            bytes.extend(length.to_be_bytes());
        }
        bytes.extend_from_slice(&self.bytes[range.end..]);
        bytes
    }
}

/// Every version of every request that kafka-protocol decodes and a broker may be sent.
fn requests() -> impl Iterator<Item = (Api, ApiKey, i16)> {
    let known = Api::all().filter_map(|api| Some((api, ApiKey::try_from(api.key()).ok()?)));
    known.flat_map(|(api, key)| {
        let versions = key.valid_versions();
        // Of these three kafka-protocol knows one more version of the response than of the request.
        let max = match key {
            ApiKey::OffsetCommit => OffsetCommitRequest::VERSIONS.max,
            ApiKey::OffsetFetch => OffsetFetchRequest::VERSIONS.max,
            ApiKey::InitProducerId => InitProducerIdRequest::VERSIONS.max,
            _ => versions.max,
        };
        (versions.min..=max).map(move |version| (api, key, version))
    })
}

/// One version of an API, and how its requests are decoded.
struct Served {
    api: Api,
    key: &'static str,
    version: i16,
}

impl Served {
    fn decode(&self, body: Bytes) -> Result<(), DecodeError> {
        let key = self.api.key();
        if let Some(recoded) = recoded(key, self.version, body.clone()) {
            return recoded.map(drop);
        }
        let mut body = checked(key, self.version, body)?;
        let decoded = RequestKind::decode(key.try_into().unwrap(), &mut body, self.version);
        decoded
            .map(drop)
            .map_err(|error| DecodeError::Body(format!("{error:#}")))
    }
}

/// Every version of every request, but the last of InitProducerId, which Kafka calls unstable.
fn served() -> impl Iterator<Item = Served> {
    let all = Api::all().flat_map(|api| {
        api.versions().map(move |version| Served {
            api,
            key: api.name(),
            version,
        })
    });
    all.filter(|it| (it.key, it.version) != ("InitProducerId", 6))
}

#[test]
fn a_generated_request_is_encoded_as_it_was_read() {
    let mut versions = 0;
    for Served { api, key, version } in served() {
        let sample = Sample::of(api, version).bytes;
        if let Some(bytes) = recoded(api.key(), version, sample.clone().into()) {
            assert_eq!(bytes.unwrap(), sample, "{key} v{version}");
            versions += 1;
        }
    }
    assert!(versions > 70, "{versions} versions");
}

#[test]
fn names_and_headers_are_those_of_kafka_protocol() {
    for (api, key, version) in requests() {
        assert_eq!(api.name(), format!("{key:?}"));
        assert_eq!(
            (
                1 + i16::from(api.is_flexible(version)),
                api.response_header_version(version)
            ),
            (
                key.request_header_version(version),
                key.response_header_version(version)
            ),
            "{key:?} v{version}"
        );
    }
}

/// Its marker would be a varint, which the check does not read.
#[test]
fn no_request_has_a_tagged_struct_that_may_be_null() {
    fn has_one(fields: &[Field]) -> bool {
        let is_one = |field: &Field| field.tag.is_some() && field.has_null_marker();
        fields
            .iter()
            .any(|field| is_one(field) || has_one(field.fields))
    }
    assert!(!Api::all().any(|api| has_one(api.request())));
}

#[test]
fn apis_are_sorted_by_key() {
    assert!(Api::all().is_sorted_by_key(Api::key));
}

#[test]
fn the_smallest_request_of_every_version_passes_and_kafka_protocol_reads_it_to_its_end() {
    for (api, key, version) in requests() {
        let sample = Sample::of(api, version);
        assert_eq!(
            walk(api.key(), version, &sample.bytes),
            Ok(Vec::new()),
            "{key:?} v{version}"
        );
        let mut body = Bytes::from(sample.bytes.clone());
        let decoded = RequestKind::decode(key, &mut body, version);
        assert!(decoded.is_ok(), "{key:?} v{version}: {decoded:?}");
        assert!(
            body.is_empty(),
            "{key:?} v{version}: {} bytes left",
            body.len()
        );
    }
}

#[test]
fn a_request_that_ends_early_never_passes() {
    for (api, key, version) in requests() {
        let sample = Sample::of(api, version);
        for end in 0..sample.bytes.len() {
            let cut = walk(api.key(), version, &sample.bytes[..end]);
            assert!(cut.is_err(), "{key:?} v{version} cut at {end}");
        }
    }
}

#[test]
fn a_count_that_the_request_cannot_hold_never_passes_for_any_array_of_any_request() {
    let mut arrays = 0;
    for (api, key, version) in requests() {
        let sample = Sample::of(api, version);
        for place in &sample.counts {
            arrays += 1;
            for count in [i32::MAX, 1 << 30, 10_000] {
                let lying = sample.with_count(*place, count);
                let walked = walk(api.key(), version, &lying);
                assert!(
                    walked.is_err(),
                    "{key:?} v{version}: {count} elements at {place}"
                );
            }
        }
    }
    assert!(arrays > 300, "{arrays} arrays");
}

#[test]
fn an_api_that_is_served_refuses_a_count_of_2_to_the_31_in_any_array_of_any_version() {
    for entry in served() {
        let Served { api, key, version } = entry;
        let sample = Sample::of(api, version);
        let whole = entry.decode(Bytes::from(sample.bytes.clone()));
        assert!(whole.is_ok(), "{key:?} v{version}: {whole:?}");
        for place in &sample.counts {
            let refused = entry.decode(Bytes::from(sample.with_count(*place, i32::MAX)));
            let is_shape = matches!(refused, Err(DecodeError::Shape(_)));
            assert!(is_shape, "{key:?} v{version} at {place}: {refused:?}");
        }
    }
}

#[test]
fn more_elements_than_allowed_never_pass_even_when_they_are_there() {
    // Metadata version 0: an array of strings.
    let count = MAX_ELEMENTS + 1;
    let mut body = (count as i32).to_be_bytes().to_vec();
    body.resize(4 + 2 * count, 0);
    assert_eq!(walk(3, 0, &body), Err(ShapeError::TooManyElements));
}

/// What kafka-protocol makes of a request after the walk, as text.
fn read(key: ApiKey, version: i16, body: Vec<u8>) -> Result<String, String> {
    let mut body = checked(key as i16, version, Bytes::from(body)).map_err(|e| e.to_string())?;
    let request = RequestKind::decode(key, &mut body, version).map_err(|e| e.to_string())?;
    Ok(format!("{request:?}, {} bytes left", body.len()))
}

#[test]
fn every_negative_length_of_any_request_is_read_as_minus_one_is() {
    let mut nulls = 0;
    for (api, key, version) in requests() {
        let sample = Sample::of(api, version);
        for (range, classic) in &sample.values {
            let read_with =
                |length| read(key, version, sample.with(range.clone(), length, *classic));
            let null = read_with(-1);
            nulls += usize::from(null.is_ok());
            for length in [-2, -30_000, i32::MIN] {
                let other = read_with(length);
                assert_eq!(other, null, "{key:?} v{version}: {length} at {range:?}");
            }
        }
    }
    assert!(nulls > 150, "{nulls} nulls were read");
}

#[test]
fn every_marker_that_is_not_negative_says_that_the_struct_is_there() {
    let mut markers = 0;
    for (api, key, version) in requests() {
        let sample = Sample::of(api, version);
        for place in &sample.markers {
            markers += 1;
            let read_with = |marker: i8| {
                let mut bytes = sample.bytes.clone();
                bytes[*place] = marker.cast_unsigned();
                read(key, version, bytes)
            };
            let present = read_with(1);
            assert!(present.is_ok(), "{key:?} v{version}: {present:?}");
            assert_eq!(read_with(0), present, "{key:?} v{version}");
            assert_eq!(read_with(i8::MAX), present, "{key:?} v{version}");
            assert_eq!(read_with(i8::MIN), read_with(-1), "{key:?} v{version}");
            assert_ne!(read_with(-1), present, "{key:?} v{version}");
        }
    }
    assert!(markers > 0, "no request has a nullable struct");
}

#[test]
fn a_null_inside_a_tagged_field_is_put_into_the_decoders_form_in_place() {
    // Fetch v12: the cluster id is the tagged field 0, at the end.
    let api = Api::of(1).unwrap();
    let mut body = Sample::of(api, 12).bytes;
    *body.last_mut().unwrap() = 1;
    let with = |value: &[u8]| {
        let mut body = body.clone();
        body.extend([0, value.len() as u8]);
        body.extend(value);
        read(ApiKey::Fetch, 12, body)
    };
    let null = with(&[0]);
    assert!(
        null.as_ref()
            .is_ok_and(|text| text.contains("cluster_id: None"))
    );
    assert_eq!(with(&[0x81, 0x80, 0x80, 0x80, 0x08]), null);
    assert_eq!(with(&[0xff, 0xff, 0xff, 0xff, 0x0f]), null);
}

#[test]
fn a_string_longer_than_two_bytes_can_encode_is_refused_in_flexible_versions_too() {
    // Heartbeat v4 begins with the group's id.
    for (bytes, refused) in [(MAX_TEXT_BYTES, false), (MAX_TEXT_BYTES + 1, true)] {
        let length = bytes as u32 + 1;
        let mut body = vec![
            length as u8 | 0x80,
            (length >> 7) as u8 | 0x80,
            (length >> 14) as u8,
        ];
        body.resize(body.len() + bytes, b'a');
        body.extend([0, 0, 0, 0, 2, b'm', 0, 0]);
        let expected = if refused {
            Err(ShapeError::TextTooLong(bytes))
        } else {
            Ok(Vec::new())
        };
        assert_eq!(walk(12, 4, &body), expected);
    }
}

#[test]
fn a_known_tagged_field_must_have_the_size_of_its_value() {
    // Fetch v12: the cluster id is the tagged field 0, at the end.
    let mut body = Sample::of(Api::of(1).unwrap(), 12).bytes;
    body.pop();
    let with = |size: u8| walk(1, 12, &[&body[..], &[1, 0, size, 2, b'a', 0]].concat());
    assert_eq!(with(1), Err(ShapeError::TooShort));
    assert_eq!(with(2), Ok(Vec::new()));
    assert_eq!(with(3), Err(ShapeError::TaggedFieldTooLong(0)));
}

#[test]
fn invalid_utf8_is_replaced_in_every_string_of_every_request() {
    for (api, key, version) in requests() {
        let sample = Sample::of(api, version);
        for (range, _) in sample.values.iter().filter(|(_, classic)| *classic == 2) {
            let mut bytes = sample.bytes.clone();
            bytes[range.end - 1] = 0xe9;
            let text = read(key, version, bytes).unwrap();
            assert!(text.contains('\u{fffd}'), "{text}");
            assert_eq!(
                Ok(text.replace('\u{fffd}', "a")),
                read(key, version, sample.bytes.clone())
            );
        }
    }
}

#[test]
fn invalid_utf8_gets_as_many_replacements_as_in_java() {
    for (bytes, expected) in [
        (&b"caf\xe9"[..], "caf?"),
        (b"\xe2\x82a", "?a"),
        (b"\xc0\x80", "??"),
        (b"\xed\xa0\x80a", "?a"),
        (b"\xed\xa0a", "?a"),
        (b"\xf0\x9f\x98", "?"),
        (b"\xf4\x90\x80\x80", "????"),
    ] {
        assert_eq!(decode_lossy(bytes), Ok(expected.replace('?', "\u{fffd}")));
    }
    assert_eq!(
        decode_lossy(&[0xff; 11_000]),
        Err(ShapeError::TextTooLong(33_000))
    );
}

#[test]
fn a_header_is_read_up_to_the_body() {
    for (header, is_flexible, expected) in [
        (&b"\0\x04caf\xe9"[..], false, Some("caf\u{fffd}")),
        (b"\0\0", false, Some("")),
        (b"\xff\xfe\0", true, None),
        (b"\0\x01a\x01\x07\x02xy", true, Some("a")),
    ] {
        let mut frame = Bytes::from([header, b"body"].concat());
        assert_eq!(
            take_client_id(&mut frame, is_flexible).unwrap().as_deref(),
            expected
        );
        assert_eq!(frame, "body");
        for end in 0..header.len() {
            assert!(take_client_id(&mut Bytes::from(&header[..end]), is_flexible).is_err());
        }
    }
}

proptest! {
    #[test]
    fn what_passes_is_decoded_without_a_reservation_beyond_its_size(
        which in any::<prop::sample::Index>(),
        flips in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
    ) {
        let all: Vec<_> = requests().collect();
        let (api, key, version) = which.get(&all);
        let mut bytes = Sample::of(*api, *version).bytes;
        for (place, value) in flips {
            if !bytes.is_empty() {
                let place = place.index(bytes.len());
                bytes[place] = value;
            }
        }
        // The walk must be at least as strict as the decoder about lengths: what passes may still fail to decode (a
        // null where none may be), but it cannot fail for want of bytes.
        if let Ok(mut body) = checked(api.key(), *version, Bytes::from(bytes)) {
            let decoded = RequestKind::decode(*key, &mut body, *version);
            if let Err(error) = decoded {
                prop_assert!(!format!("{error:#}").contains("ot enough bytes"), "{key:?} v{version}: {error}");
            }
        }
    }
}

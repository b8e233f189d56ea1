//! The latest versions of the APIs of share groups, which the codec lacks. Each adds numbers to the version before it.

use anyhow::{Context, Result};
use bytes::{Buf, Bytes, BytesMut};
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::Request;

use self::Part::{Added, Fixed, List, Text};
use super::connection::{Connection, Frame};

/// What a flexible message begins with, up to its last added field.
enum Part {
    Fixed(usize),
    Text,
    /// Of structures.
    List(&'static [Part]),
    Added(usize),
}

fn request_layout(key: i16) -> &'static [Part] {
    const WRITTEN: &[Part] = &[Fixed(20), Added(4), List(&[Fixed(19)])];
    match ApiKey::try_from(key) {
        // ShareAcquireMode and IsRenewAck
        Ok(ApiKey::ShareFetch) => &[Text, Text, Fixed(24), Added(2)],
        // IsRenewAck
        Ok(ApiKey::ShareAcknowledge) => &[Text, Text, Fixed(4), Added(1)],
        // DeliveryCompleteCount
        Ok(ApiKey::WriteShareGroupState) => &[Text, List(&[Fixed(16), List(WRITTEN)])],
        _ => &[],
    }
}

fn response_layout(key: i16) -> &'static [Part] {
    const HEADER: Part = Fixed(5);
    const SUMMARY: &[Part] = &[Fixed(6), Text, Fixed(16), Added(4)];
    const OFFSET: &[Part] = &[Fixed(16), Added(8), Fixed(2), Text];
    const GROUP: &[Part] = &[Text, List(&[Text, Fixed(16), List(OFFSET)]), Fixed(2), Text];
    match ApiKey::try_from(key) {
        // AcquisitionLockTimeoutMs
        Ok(ApiKey::ShareAcknowledge) => &[HEADER, Fixed(6), Text, Added(4)],
        // DeliveryCompleteCount
        Ok(ApiKey::ReadShareGroupStateSummary) => &[HEADER, List(&[Fixed(16), List(SUMMARY)])],
        // Lag
        Ok(ApiKey::DescribeShareGroupOffsets) => &[HEADER, Fixed(4), List(GROUP)],
        _ => &[],
    }
}

/// The body of a request in the version after the codec's last. `added` goes to each place where that has new fields,
/// which are zeros if it is empty.
pub fn newer_request(key: i16, body: Bytes, added: &[u8]) -> Result<Bytes> {
    rewritten(request_layout(key), body, &mut |size, _, out| {
        out.extend(added.iter().chain(std::iter::repeat(&0)).take(size));
        Ok(())
    })
}

/// A reply in the version after the codec's last, as the codec can read it, and the numbers that were taken out of it.
pub fn older_reply(key: i16, frame: Frame) -> Result<(Frame, Vec<i64>)> {
    let mut added = Vec::new();
    let bytes = rewritten(response_layout(key), frame.0, &mut |size, input, _| {
        added.push(match size {
            4 => input.try_get_i32()?.into(),
            _ => input.try_get_i64()?,
        });
        Ok(())
    })?;
    Ok((Frame(bytes), added))
}

impl Connection {
    /// As [`call`](Self::call), also in the version after the codec's last; see [`newer_request`] and [`older_reply`].
    pub fn call_newer<R: Request>(
        &mut self,
        version: i16,
        request: &R,
        added: &[u8],
    ) -> Result<(R::Response, Vec<i64>)> {
        self.send_newer(version, request, added)?;
        self.receive_newer::<R>(version)
    }

    /// The first half of [`call_newer`](Self::call_newer).
    pub fn send_newer<R: Request>(
        &mut self,
        version: i16,
        request: &R,
        added: &[u8],
    ) -> Result<()> {
        let known = version.min(R::VERSIONS.max);
        let mut body = BytesMut::new();
        request.encode(&mut body, known)?;
        let mut body = body.freeze();
        if version > known {
            body = newer_request(R::KEY, body, added)?;
        }
        self.send_body(R::KEY, version, &body).map(drop)
    }

    /// The second half of [`call_newer`](Self::call_newer).
    pub fn receive_newer<R: Request>(&mut self, version: i16) -> Result<(R::Response, Vec<i64>)> {
        let known = version.min(R::VERSIONS.max);
        let frame = self.read_frame()?;
        let mut reply = (frame.context("the broker closed the connection")?, vec![]);
        if version > known {
            reply = older_reply(R::KEY, reply.0)?;
        }
        Ok((reply.0.decode::<R>(known)?, reply.1))
    }
}

/// Is given the size of the added fields, the input at their place, and the output.
type AtAdded<'a> = &'a mut dyn FnMut(usize, &mut Bytes, &mut Vec<u8>) -> Result<()>;

fn rewritten(layout: &[Part], mut input: Bytes, at_added: AtAdded<'_>) -> Result<Bytes> {
    let mut out = Vec::new();
    copy_parts(layout, &mut input, &mut out, at_added)?;
    out.extend(input);
    Ok(out.into())
}

fn copy_parts(
    parts: &[Part],
    input: &mut Bytes,
    out: &mut Vec<u8>,
    at_added: AtAdded<'_>,
) -> Result<()> {
    for part in parts {
        match part {
            Fixed(size) => copy(*size, input, out)?,
            Text => copy(copy_varint(input, out)?.saturating_sub(1), input, out)?,
            Added(size) => at_added(*size, input, out)?,
            List(element) => {
                for _ in 1..copy_varint(input, out)? {
                    copy_parts(element, input, out, at_added)?;
                    for _tagged_field in 0..copy_varint(input, out)? {
                        copy_varint(input, out)?;
                        copy(copy_varint(input, out)?, input, out)?;
                    }
                }
            }
        }
    }
    Ok(())
}

fn copy(size: usize, input: &mut Bytes, out: &mut Vec<u8>) -> Result<()> {
    out.extend(input.get(..size).context("the message ends early")?);
    input.advance(size);
    Ok(())
}

fn copy_varint(input: &mut Bytes, out: &mut Vec<u8>) -> Result<usize> {
    let byte = input.try_get_u8()?;
    out.push(byte);
    let more = match byte {
        ..0x80 => 0,
        _ => copy_varint(input, out)?,
    };
    Ok(usize::from(byte & 0x7f) | more << 7)
}

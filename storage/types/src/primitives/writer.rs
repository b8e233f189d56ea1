//! Writes varints, lengths and tagged fields as [`Reader`](super::Reader) reads them.
//!
//! Nothing here fails. A caller whose lengths have no bound asks [`Prefix::holds`] first, and reports its own error.

use super::Prefix;

#[inline]
pub fn write_unsigned_varint(mut value: u32, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends the length of a string or of bytes, or the count of an array's elements.
#[inline]
pub fn write_length(length: usize, prefix: Prefix, out: &mut Vec<u8>) {
    debug_assert!(prefix.holds(length), "{prefix:?} cannot hold {length}");
    match prefix {
        Prefix::Int16 => out.extend((length as i16).to_be_bytes()),
        Prefix::Int32 => out.extend((length as i32).to_be_bytes()),
        Prefix::Compact => write_unsigned_varint(length as u32 + 1, out),
    }
}

/// Appends a null string, null bytes or a null array.
#[inline]
pub fn write_null(prefix: Prefix, out: &mut Vec<u8>) {
    out.extend_from_slice(prefix.null());
}

/// Appends a string or bytes, with the length in front.
#[inline]
pub fn write_bytes(bytes: &[u8], prefix: Prefix, out: &mut Vec<u8>) {
    write_length(bytes.len(), prefix, out);
    out.extend_from_slice(bytes);
}

/// Ends a struct of a flexible version with its tagged fields, given by ascending tag. A field that is `None` has its
/// default and is left out.
#[inline]
pub fn write_tagged_fields(fields: &[(u32, Option<&[u8]>)], out: &mut Vec<u8>) {
    let count = fields.iter().filter(|(_, value)| value.is_some()).count();
    write_unsigned_varint(count as u32, out);
    for (tag, value) in fields {
        if let Some(value) = value {
            write_unsigned_varint(*tag, out);
            write_unsigned_varint(value.len() as u32, out);
            out.extend_from_slice(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_prefix_has_its_length_and_its_null() {
        for (prefix, expected) in [
            (Prefix::Int16, &b"\0\x02ab\xff\xff"[..]),
            (Prefix::Int32, b"\0\0\0\x02ab\xff\xff\xff\xff"),
            (Prefix::Compact, b"\x03ab\0"),
        ] {
            let mut out = Vec::new();
            write_bytes(b"ab", prefix, &mut out);
            write_null(prefix, &mut out);
            assert_eq!(out, expected);
        }
        assert!(Prefix::Int16.holds(32_767) && !Prefix::Int16.holds(32_768));
    }

    #[test]
    fn a_tagged_field_without_a_value_is_not_counted() {
        let mut out = Vec::new();
        write_tagged_fields(&[(0, None), (1, Some(b"")), (200, Some(b"a"))], &mut out);
        assert_eq!(out, b"\x02\x01\0\xc8\x01\x01a");
    }
}

//! The macro that declares a metadata record.

/// Declares one struct of a record (or nested in one) with its codec. Each field names the version that first has it
/// and, if it is tagged, its tag; a tagged field is written only when it differs from its default.
macro_rules! record_struct {
    (@tagged $tag:tt) => { Some($tag) };
    (@tagged) => { None::<u32> };
    (
        $(#[$struct_doc:meta])*
        $name:ident {
            $( $(#[$field_doc:meta])* $field:ident: $type:ty = $default:expr, since $since:literal $(, tag $tag:expr)?; )*
        }
    ) => {
        $(#[$struct_doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $name {
            $( $(#[$field_doc])* pub $field: $type, )*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $( $field: $default, )* }
            }
        }

        impl Field for $name {
            #[allow(unused_mut, unused_variables)]
            fn encode(&self, version: i16, out: &mut Vec<u8>) {
                let mut tagged: Vec<(u32, Vec<u8>)> = Vec::new();
                $(
                    if version >= $since {
                        match record_struct!(@tagged $($tag)?) {
                            None => self.$field.encode(version, out),
                            Some(tag) => {
                                let default: $type = $default;
                                if self.$field != default {
                                    let mut bytes = Vec::new();
                                    self.$field.encode(version, &mut bytes);
                                    $crate::codec::insert_tagged_field(&mut tagged, tag, bytes);
                                }
                            }
                        }
                    }
                )*
                write_tagged_fields(&tagged, out);
            }

            #[allow(unused_mut, unused_variables)]
            fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
                let mut decoded = Self::default();
                $(
                    if version >= $since && record_struct!(@tagged $($tag)?).is_none() {
                        decoded.$field = <$type as Field>::decode(version, reader)?;
                    }
                )*
                reader.tagged_fields(|tag, field| {
                    $(
                        if version >= $since && record_struct!(@tagged $($tag)?) == Some(tag) {
                            decoded.$field = <$type as Field>::decode(version, field)?;
                            return Ok(true);
                        }
                    )*
                    Ok(false)
                })?;
                Ok(decoded)
            }
        }
    };
}

pub(super) use record_struct;

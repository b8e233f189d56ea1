//! The types that a field of [`LogConfig`](super::LogConfig) can have.

use super::keys::number;
use super::types::{CleanupPolicy, CompressionType, MessageTimestampType};
use super::value::{ConfigType, ConfigValue};

pub(super) trait Field {
    /// The type of the key that sets such a field.
    const KIND: ConfigType;

    /// The field for a value of that type which is within its key's limits.
    fn of(value: &ConfigValue) -> Self;
}

macro_rules! whole_number {
    ($($type:ty: $kind:ident),*) => {$(
        impl Field for $type {
            const KIND: ConfigType = ConfigType::$kind;

            fn of(value: &ConfigValue) -> Self {
                Self::try_from(number(value)).unwrap_or_default()
            }
        }
    )*};
}

whole_number!(i32: Int, u32: Int, usize: Int, i64: Long);

impl Field for f64 {
    const KIND: ConfigType = ConfigType::Double;

    fn of(value: &ConfigValue) -> Self {
        match value {
            ConfigValue::Double(number) => *number,
            _ => 0.0,
        }
    }
}

impl Field for bool {
    const KIND: ConfigType = ConfigType::Boolean;

    fn of(value: &ConfigValue) -> Self {
        matches!(value, ConfigValue::Boolean(true))
    }
}

impl Field for CleanupPolicy {
    const KIND: ConfigType = ConfigType::List;

    fn of(value: &ConfigValue) -> Self {
        let has = |name| matches!(value, ConfigValue::List(items) if items.iter().any(|item| item == name));
        Self {
            delete: has("delete"),
            compact: has("compact"),
        }
    }
}

impl Field for CompressionType {
    const KIND: ConfigType = ConfigType::String;

    fn of(value: &ConfigValue) -> Self {
        match value.to_string().as_str() {
            "uncompressed" => Self::Uncompressed,
            "gzip" => Self::Gzip,
            "snappy" => Self::Snappy,
            "lz4" => Self::Lz4,
            "zstd" => Self::Zstd,
            _ => Self::Producer,
        }
    }
}

impl Field for MessageTimestampType {
    const KIND: ConfigType = ConfigType::String;

    fn of(value: &ConfigValue) -> Self {
        match value.to_string().as_str() {
            "LogAppendTime" => Self::LogAppendTime,
            _ => Self::CreateTime,
        }
    }
}

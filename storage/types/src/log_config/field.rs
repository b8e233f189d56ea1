//! The types that a field of [`LogConfig`](super::LogConfig) can have.

use std::marker::PhantomData;
use std::sync::Arc;

use super::keys::number;
use super::types::{
    CleanupPolicy, CompressionType, MessageTimestampType, ThrottledReplicas, Unused,
};
use super::value::{ConfigType, ConfigValue};
use crate::BrokerId;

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

impl<T: Field> Field for Unused<T> {
    const KIND: ConfigType = T::KIND;

    fn of(_: &ConfigValue) -> Self {
        Self(PhantomData)
    }
}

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
        let has = |name| items(value).iter().any(|item| item == name);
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

fn items(value: &ConfigValue) -> &[String] {
    match value {
        ConfigValue::List(items) => items,
        _ => &[],
    }
}

impl Field for ThrottledReplicas {
    const KIND: ConfigType = ConfigType::List;

    fn of(value: &ConfigValue) -> Self {
        let pair = |item: &String| {
            let (partition, broker) = item.split_once(':')?;
            Some((partition.parse().ok()?, broker.parse().ok()?))
        };
        match items(value) {
            [] => Self::None,
            [one] if one == "*" => Self::All,
            items => Self::Of(items.iter().filter_map(pair).collect()),
        }
    }
}

impl Field for Arc<[BrokerId]> {
    const KIND: ConfigType = ConfigType::List;

    fn of(value: &ConfigValue) -> Self {
        let ids = items(value).iter().filter_map(|id| id.parse().ok());
        ids.map(BrokerId).collect()
    }
}

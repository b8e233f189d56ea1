//! What the rows of [`declared`](super::declared) expand to.

/// A key, whether a number is accepted for it, and what is expected instead.
pub(crate) type Requirement = (&'static str, fn(i64) -> bool, &'static str);

/// Defines `GROUPS`, `REQUIREMENTS`, and the macro `with_rows`, which passes the rows to `broker_config!`.
macro_rules! settings {
    (@default) => { None };
    (@default $default:literal) => { Some($default) };
    ($($title:literal: $($support:ident {$(
        $name:literal $(as $field:ident)?: $type:ident $(= $default:literal)? $(, $($option:ident $arguments:tt).+)?
            => $doc:literal $(, requires $condition:expr, $expected:literal)?;
    )*})+)*) => {
        /// All groups, in the order of the documentation.
        pub static GROUPS: &[super::KeyGroup] = &[$(super::KeyGroup {
            title: $title,
            keys: &[$($(
                $crate::ConfigKey::new($name, $crate::ConfigType::$type, settings!(@default $($default)?))
                    .$support()
                    $($(.$option $arguments)+)?
                    .doc($doc),
            )*)+],
        },)*];

        pub(crate) static REQUIREMENTS: &[super::table::Requirement] = &[$($($($(($name, $condition, $expected),)?)*)+)*];

        macro_rules! with_rows {
            () => { broker_config! { $($($([$($field)?] $name [$type $($default)?] $doc)*)+)* } };
        }
        pub(crate) use with_rows;
    };
}

pub(super) use settings;

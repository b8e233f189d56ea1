//! A short way to write many keys.

/// Defines lists of keys. It begins with the method of `ConfigKey` that says whether they act. A row is
/// `name: type = default, options => documentation`; default and options, which are further methods, may be left out.
macro_rules! table {
    (@default) => { None };
    (@default $default:literal) => { Some($default) };
    ($support:ident: $($group:ident {
        $($name:literal: $type:ident $(= $default:literal)? $(, $($option:ident $arguments:tt).+)? => $doc:literal;)*
    })*) => {$(
        pub(super) const $group: &[$crate::key::ConfigKey] = &[$(
            $crate::key::ConfigKey::new($name, $crate::value::ConfigType::$type, table!(@default $($default)?))
                .$support()
                $($(.$option $arguments)+)?
                .doc($doc),
        )*];
    )*};
}

pub(super) use table;

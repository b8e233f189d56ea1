//! A crate without code. Its manifest makes `cargo run`, `cargo test` and `cargo test -p CRATE` share one build.
//!
//! Cargo gives a dependency the features that the selected packages ask for, and builds it anew, with everything above
//! it, for each set of features. Tests ask for more than the broker does, such as tokio's clock that can be paused.
//! This package asks for all of them. It is a default member, so `cargo run` selects it, and a dev-dependency of the
//! other packages, so `cargo test -p CRATE` does.
//!
//! Cargo cannot make features depend on the profile. A release build therefore names its package, as in
//! `cargo build --release -p highwater`, which leaves this one out. `.ci/check-features` checks both kinds of build.

//! What the tests of several crates share. It depends on no crate of the product, so the black-box suites use it too.

pub mod http;
pub mod wait;

//! Warns of a release build that has the features of tests. `server/test-crates/features` explains how it gets them.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is_release = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    if is_release && env::var_os("CARGO_FEATURE_TESTING").is_some() {
        println!(
            "cargo::warning=this build includes test-only features, such as tokio's pausable clock. To build a broker \
             without them, pass `-p highwater`."
        );
    }
}

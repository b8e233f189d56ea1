//! Tells the test runner how many tests run at a time, and whether there are example programs to run.

const TEST_THREADS: usize = 8;

fn variable(name: &str) -> Option<String> {
    println!("cargo::rerun-if-env-changed={name}");
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn main() {
    // These tests mostly wait for other processes, so one test per core leaves a small machine idle. Cargo passes
    // `rustc-env` variables to the tests that it runs; `[env]` in `.cargo/config.toml` would change all packages.
    if variable("RUST_TEST_THREADS").is_none() {
        println!("cargo::rustc-env=RUST_TEST_THREADS={TEST_THREADS}");
    }

    // Known at build time, so that without a folder the test is listed as ignored and not as passed.
    println!("cargo::rustc-check-cfg=cfg(has_examples)");
    if let Some(folder) = variable("HIGHWATER_EXAMPLES").or_else(|| variable("HIGHWATER_SEEDS")) {
        println!("cargo::rustc-cfg=has_examples");
        println!("cargo::rustc-env=HIGHWATER_EXAMPLES={folder}");
    }
}

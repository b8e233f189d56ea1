//! Tells the tests whether there are example programs to run. Warns of missing programs, so that nobody learns of them
//! only after all is compiled.

fn variable(name: &str) -> Option<String> {
    println!("cargo::rerun-if-env-changed={name}");
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn warn_of_missing_programs() {
    println!("cargo::rerun-if-changed=install-packages");
    let listed = std::process::Command::new("bash")
        .args(["install-packages", "--list"])
        .output();
    let missing = match &listed {
        Ok(output) => String::from_utf8_lossy(&output.stdout),
        Err(_) => "bash".into(),
    };
    if !missing.is_empty() {
        println!(
            "cargo::warning=the tests of this package need these toolchains and packages of Debian: {}. \
             `compat-tests/install-packages` installs the packages, as root. \
             Plain `cargo test` needs none of them.",
            missing.trim()
        );
        // Cargo takes a missing file for a changed one, so the next build looks again.
        println!("cargo::rerun-if-changed=missing-programs");
    }
}

fn main() {
    if variable("CARGO_FEATURE_SUITES").is_some() {
        warn_of_missing_programs();
    }

    // Known at build time, so that without a folder the test is listed as ignored and not as passed.
    println!("cargo::rustc-check-cfg=cfg(has_examples)");
    if let Some(folder) = variable("HIGHWATER_EXAMPLES").or_else(|| variable("HIGHWATER_SEEDS")) {
        println!("cargo::rustc-cfg=has_examples");
        println!("cargo::rustc-env=HIGHWATER_EXAMPLES={folder}");
    }
}

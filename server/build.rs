//! Has the linker fold identical functions in a release build, if it can: lld does, GNU ld and Apple's do not know the option.

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};

const FOLD: &str = "-Wl,--icf=all";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") && links().unwrap_or(false) {
        println!("cargo::rustc-link-arg-bins={FOLD}");
    }
}

/// Whether an empty program links with the option, by the compiler, linker and flags of this build.
fn links() -> Option<bool> {
    let dir = env::var_os("OUT_DIR")?;
    let source = Path::new(&dir).join("empty.rs");
    std::fs::write(&source, "fn main() {}").ok()?;
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS").ok()?;
    let linker = env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}"));
    let status = Command::new(env::var_os("RUSTC")?)
        .arg(&source)
        .args(["--target", &env::var("TARGET").ok()?])
        .args(flags.split('\x1f').filter(|flag| !flag.is_empty()))
        .args(linker)
        .arg(format!("-Clink-arg={FOLD}"))
        .current_dir(&dir)
        .stderr(Stdio::null())
        .status();
    Some(status.ok()?.success())
}

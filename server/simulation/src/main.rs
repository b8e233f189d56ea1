//! The `simulation` binary.

use std::process::ExitCode;

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn main() -> ExitCode {
    simulation::cli::run()
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
fn main() -> ExitCode {
    eprintln!("simulation: needs Linux with glibc on x86-64");
    ExitCode::FAILURE
}

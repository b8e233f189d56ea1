//! The `simulation` binary.

use std::process::ExitCode;

fn main() -> ExitCode {
    cfg_select! {
        all(target_os = "linux", target_arch = "x86_64", target_env = "gnu") => simulation::cli::run(),
        _ => {
            eprintln!("simulation: needs Linux with glibc on x86-64");
            ExitCode::FAILURE
        }
    }
}

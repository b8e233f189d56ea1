//! Opening the page in the desktop's browser.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

/// Opens the page in the browser of this desktop, if there is one.
pub fn open_in_browser(url: &str) {
    let program = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    match opener(program, url).spawn() {
        Ok(mut child) => {
            // Waiting keeps the child from becoming a zombie. Its exit status does not matter.
            std::thread::spawn(move || drop(child.wait()));
        }
        Err(error) => tracing::debug!(%error, program, "cannot open the playground in a browser"),
    }
}

/// The opener gets a process group of its own, so that Ctrl-C in the terminal does not end a browser that it starts.
fn opener(program: &str, url: &str) -> Command {
    let mut opener = Command::new(program);
    opener
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0);
    opener
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signal_to_the_group_of_the_terminal_does_not_reach_the_browser() {
        let mut browser = opener("sleep", "20").spawn().expect("started");
        let pid = rustix::process::Pid::from_child(&browser);
        let group = rustix::process::getpgid(Some(pid));
        browser.kill().and_then(|()| browser.wait()).expect("ended");
        assert_eq!(group, Ok(pid));
    }
}

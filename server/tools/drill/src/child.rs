//! The drill's own child processes, which clean up and exit when their stdin closes.
//!
//! All runs share one thread. Waiting there for a process to exit would delay the faults of the other runs.

use std::io;
use std::process::{self, ChildStdout, Command, ExitStatus, Stdio};
use std::sync::{Arc, LazyLock};

use rustix::process::Pid;
use tempfile::TempDir;
use tokio::sync::watch;

/// Has a receiver for each process that has been dropped and is still there.
static ENDING: LazyLock<watch::Sender<()>> = LazyLock::new(watch::Sender::default);

/// Waits until the dropped processes have exited, and so have given up their ports and files.
pub(crate) async fn until_dropped_have_ended() {
    ENDING.closed().await;
}

/// Dropping it tells the process to exit, and does not wait for that.
pub(crate) struct Child {
    /// Taken only by `drop`.
    process: Option<process::Child>,
    /// Is not removed while the process may write to it.
    folder: Option<Arc<TempDir>>,
    pub(crate) pid: Pid,
    pub(crate) stdout: Option<ChildStdout>,
}

impl Child {
    pub(crate) fn spawn(command: &mut Command, folder: Option<Arc<TempDir>>) -> io::Result<Self> {
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        Ok(Self {
            pid: Pid::from_child(&process),
            stdout: process.stdout.take(),
            process: Some(process),
            folder,
        })
    }

    pub(crate) fn close_stdin(&mut self) {
        if let Some(process) = &mut self.process {
            process.stdin = None;
        }
    }

    pub(crate) fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.process
            .as_mut()
            .map_or(Ok(None), process::Child::try_wait)
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.close_stdin();
        let Some(mut process) = self.process.take() else {
            return;
        };
        let kept = (self.stdout.take(), self.folder.take(), ENDING.subscribe());
        tokio::task::spawn_blocking(move || {
            // This fails only if there is no process to wait for.
            let _ = process.wait();
            drop(kept);
        });
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use tokio::sync::Mutex;

    use super::*;

    /// Locked by each test that starts a process, because the guard's test reaps and signals all children.
    pub(crate) static CHILDREN: Mutex<()> = Mutex::const_new(());

    #[tokio::test]
    async fn dropping_a_process_does_not_wait_and_keeps_its_folder_until_it_exits() {
        let _alone = CHILDREN.lock().await;
        let folder = TempDir::new().unwrap();
        let path = folder.path().to_owned();
        let mut command = Command::new("sh");
        command.args(["-c", "cat; until [ -e exit ]; do sleep 0.01; done"]);
        drop(Child::spawn(command.current_dir(&path), Some(Arc::new(folder))).unwrap());
        std::fs::write(path.join("exit"), "").unwrap();
        until_dropped_have_ended().await;
        assert!(!path.exists());
    }
}

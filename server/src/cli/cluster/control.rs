//! How `highwater cluster start` reaches the running cluster.
//!
//! The cluster listens on a loopback port, because the path of a Unix socket in its folder could be too long. It names
//! the port and a token in a file that only its user can read, and holds a POSIX lock on that file while it lives. A
//! request is a line of JSON, and so is each of the replies.

use std::fs::{self, File};
use std::io::{self, BufRead as _, ErrorKind, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use highwater_host::{random, task};
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;
use rustix::process::{Flock, FlockType, fcntl_getlk};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::cli::{FAILURE, announce};

const CONTACT_FILE: &str = "cluster.lock";
const MAX_REQUEST_BYTES: u64 = 64 * 1024;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause after a connection could not be accepted, as when no file descriptor is left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The content of the file.
#[derive(Serialize, Deserialize)]
struct Contact {
    address: SocketAddr,
    token: String,
}

#[derive(Serialize, Deserialize)]
struct Request {
    token: String,
    start: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    /// Why it may take long.
    Waiting(String),
    /// One of the nodes is ready.
    Ready(String),
    /// One of the nodes has not become ready.
    Failed(String),
    /// No node was started.
    Refused(String),
}

/// The replies end when all senders are dropped.
pub(super) type Replies = mpsc::UnboundedSender<Reply>;

/// A user's wish to start nodes.
pub(super) struct StartRequest {
    pub(super) nodes: Vec<String>,
    pub(super) replies: Replies,
}

/// The cluster's side.
pub(super) struct Control {
    pub(super) requests: mpsc::Receiver<StartRequest>,
    path: PathBuf,
    _lock: File,
}

impl Control {
    /// Begins to take requests for the cluster in `dir`.
    pub(super) async fn open(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join(CONTACT_FILE);
        let cannot_write = || format!("cannot write {}", path.display());
        let mut options = File::options();
        options.create(true).write(true).truncate(false).mode(0o600);
        let mut file = options.open(&path).with_context(cannot_write)?;
        match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
            Err(Errno::AGAIN | Errno::ACCESS) => {
                bail!("another cluster is running in {}", dir.display())
            }
            locked => locked.with_context(|| format!("cannot lock {}", path.display()))?,
        }
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.context("cannot open a port for `cluster start`")?;
        let contact = Contact {
            address: listener.local_addr()?,
            token: random::uuid().simple().to_string(),
        };
        let bytes = serde_json::to_vec(&contact)?;
        (file.set_len(0).and_then(|()| file.write_all(&bytes))).with_context(cannot_write)?;
        let (sender, requests) = mpsc::channel(1);
        task::spawn(accept(listener, contact.token, sender));
        Ok(Self {
            requests,
            path,
            _lock: file,
        })
    }
}

impl Drop for Control {
    fn drop(&mut self) {
        // A file that stays has no lock, and so counts for nothing.
        let _ = fs::remove_file(&self.path);
    }
}

async fn accept(listener: TcpListener, token: String, requests: mpsc::Sender<StartRequest>) {
    loop {
        match listener.accept().await {
            // Nobody is left to tell of an error on the connection.
            Ok((stream, _)) => drop(task::spawn(answer(stream, token.clone(), requests.clone()))),
            Err(_) => sleep(ACCEPT_PAUSE).await,
        }
    }
}

async fn answer(
    mut stream: TcpStream,
    token: String,
    requests: mpsc::Sender<StartRequest>,
) -> io::Result<()> {
    let mut line = Vec::new();
    let mut reader = BufReader::new((&mut stream).take(MAX_REQUEST_BYTES));
    timeout(REQUEST_TIMEOUT, reader.read_until(b'\n', &mut line)).await??;
    let request: Request = serde_json::from_slice(&line)?;
    if request.token != token {
        return Ok(());
    }
    let (replies, mut received) = mpsc::unbounded_channel();
    let nodes = request.start;
    // A cluster that stops drops the request, which ends the replies.
    drop(requests.send(StartRequest { nodes, replies }).await);
    while let Some(reply) = received.recv().await {
        stream.write_all(json_line(&reply)?.as_bytes()).await?;
    }
    Ok(())
}

fn json_line(message: &impl Serialize) -> io::Result<String> {
    Ok(serde_json::to_string(message)? + "\n")
}

/// Has the cluster that runs in `dir` start `nodes`, and prints what becomes of them. Returns the exit code.
pub(super) fn request_start(dir: &Path, nodes: &[String]) -> anyhow::Result<ExitCode> {
    let file = dir.join(CONTACT_FILE);
    let contact = read_contact(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let Some(Contact { address, token }) = contact else {
        bail!(
            "no cluster is running in {}: start one with `highwater cluster`, or name its folder with --data-dir",
            dir.display()
        );
    };
    let unreachable = || format!("cannot reach the cluster in {}", dir.display());
    let mut stream = std::net::TcpStream::connect(address).with_context(unreachable)?;
    let start = nodes.to_vec();
    let request = json_line(&Request { token, start })?;
    stream
        .write_all(request.as_bytes())
        .with_context(unreachable)?;
    let (mut answered, mut code) = (0, ExitCode::SUCCESS);
    for line in io::BufReader::new(stream).lines() {
        match serde_json::from_str(&line.with_context(unreachable)?)? {
            Reply::Waiting(text) => tell(&text),
            Reply::Ready(text) => {
                announce(&format!("{text}\n"));
                answered += 1;
            }
            Reply::Failed(text) => {
                tell(&format!("highwater: {text}"));
                (answered, code) = (answered + 1, ExitCode::from(FAILURE));
            }
            Reply::Refused(text) => bail!(text),
        }
    }
    ensure!(
        answered == nodes.len(),
        "the cluster in {} has stopped",
        dir.display()
    );
    Ok(code)
}

/// `None` if no process holds the file's lock.
fn read_contact(path: &Path) -> io::Result<Option<Contact>> {
    let file = match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let holder = fcntl_getlk(&file, &Flock::from(FlockType::WriteLock))?;
    Ok(holder.map(|_| serde_json::from_reader(&file)).transpose()?)
}

fn tell(line: &str) {
    // Nothing is left to tell it to when stderr is gone.
    let _ = writeln!(io::stderr().lock(), "{line}");
}

//! Real clients: installed from their registries on first use, each behind the same commands
//! (`compat-tests/clients/README.md`).

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, bail};
use tempfile::TempDir;

use crate::apache_kafka;
use crate::cache::{client_sources, copy_folder, digest, get_or_install, run};

/// A client program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Client {
    /// confluent-kafka for Python, that is librdkafka.
    ConfluentKafka,
    /// kafka-python.
    KafkaPython,
    Aiokafka,
    /// franz-go.
    FranzGo,
    Sarama,
    /// kafkajs.
    KafkaJs,
    /// Apache Kafka's own Java client.
    Java,
    /// rdkafka for Rust, with the librdkafka that it ships.
    Rdkafka,
}

impl Client {
    /// Every client that has a program.
    pub const ALL: [Self; 8] = [
        Self::ConfluentKafka,
        Self::KafkaPython,
        Self::Aiokafka,
        Self::FranzGo,
        Self::Sarama,
        Self::KafkaJs,
        Self::Java,
        Self::Rdkafka,
    ];

    /// Its folder below `compat-tests/clients`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ConfluentKafka => "confluent-kafka",
            Self::KafkaPython => "kafka-python",
            Self::Aiokafka => "aiokafka",
            Self::FranzGo => "franz-go",
            Self::Sarama => "sarama",
            Self::KafkaJs => "kafkajs",
            Self::Java => "java",
            Self::Rdkafka => "rdkafka",
        }
    }

    /// The codecs that it writes and reads as installed here.
    #[must_use]
    pub fn codecs(self) -> &'static [&'static str] {
        match self {
            // kafkajs ships gzip; snappy comes with its own plug-in, lz4 and zstd need native modules.
            Self::KafkaJs => &["none", "gzip", "snappy"],
            _ => &["none", "gzip", "snappy", "lz4", "zstd"],
        }
    }

    /// The command that runs its program; the caller adds the arguments.
    ///
    /// # Errors
    /// When it cannot be installed: the text says what is missing.
    pub fn command(self) -> Result<Command> {
        let sources = client_sources(self.name());
        Ok(match self {
            Self::ConfluentKafka | Self::KafkaPython | Self::Aiokafka => {
                let mut command = Command::new(python(self.name(), &sources)?);
                command.arg(sources.join("client.py"));
                command
            }
            Self::FranzGo | Self::Sarama => Command::new(go(self.name(), &sources)?),
            Self::KafkaJs => kafkajs("client.js")?,
            Self::Java => java("Client")?,
            Self::Rdkafka => Command::new(rust(&sources)?),
        })
    }

    /// The command that runs its program of many members; the caller adds the bootstrap servers.
    ///
    /// # Errors
    /// When it has none, or cannot be installed.
    pub fn members_command(self) -> Result<Command> {
        let sources = client_sources(self.name());
        match self {
            Self::ConfluentKafka => {
                let mut command = Command::new(python(self.name(), &sources)?);
                command.arg(sources.join("members.py"));
                Ok(command)
            }
            Self::FranzGo => franz_go_program("members"),
            Self::Java => java("Members"),
            _ => bail!("{} has no program of many members", self.name()),
        }
    }

    /// The command that runs its application, which copies the topic `in` to `out` at least once.
    ///
    /// # Errors
    /// When it has none, or cannot be installed.
    pub fn relay_command(self) -> Result<Command> {
        match self {
            Self::FranzGo => franz_go_program("relay"),
            Self::KafkaJs => kafkajs("relay.js"),
            Self::Java => java("Relay"),
            _ => bail!("{} has no relay", self.name()),
        }
    }
}

/// The Kafka Streams application that copies the topic `in` to `out` exactly once.
///
/// # Errors
/// As [`java_classes`].
pub fn streams_relay() -> Result<Command> {
    java("StreamsRelay")
}

fn kafkajs(script: &str) -> Result<Command> {
    let folder = node("kafkajs", &["client.js", "relay.js", "secure.js"])?;
    let mut command = Command::new("node");
    command
        .arg(folder.join(script))
        .env("KAFKAJS_NO_PARTITIONER_WARNING", "1");
    Ok(command)
}

fn java(main_class: &str) -> Result<Command> {
    let classes = java_classes()?;
    let mut command = apache_kafka::java(256, &[&classes])?;
    // Configuring all of Log4j takes a third of a short run.
    command.args([
        "-Dlog4j2.loggerContextFactory=org.apache.logging.log4j.simple.SimpleLoggerContextFactory",
        "-Dlog4j2.simplelogLevel=WARN",
        main_class,
    ]);
    Ok(command)
}

fn keyed(name: &str, files: &[PathBuf]) -> Result<String> {
    let contents = files
        .iter()
        .map(|file| fs::read(file).with_context(|| format!("cannot read {}", file.display())))
        .collect::<Result<Vec<_>>>()?;
    Ok(format!(
        "{name}-{}",
        digest(contents.iter().map(Vec::as_slice))
    ))
}

/// A virtual environment with what `requirements.txt` pins.
///
/// # Errors
/// When it cannot be installed.
pub fn python(name: &str, sources: &Path) -> Result<PathBuf> {
    let requirements = sources.join("requirements.txt");
    let key = keyed(name, std::slice::from_ref(&requirements))?;
    let folder = get_or_install(&key, |folder| {
        run(Command::new("python3").args(["-m", "venv"]).arg(folder))?;
        run(Command::new(folder.join("bin/python"))
            .args(["-m", "pip", "install", "--quiet", "--no-input", "-r"])
            .arg(&requirements))?;
        Ok(())
    })?;
    Ok(folder.join("bin/python"))
}

fn go(name: &str, sources: &Path) -> Result<PathBuf> {
    let files = [
        "main.go",
        "secure.go",
        "share.go",
        "transact.go",
        "go.mod",
        "go.sum",
    ];
    let mut files = files.map(|file| sources.join(file)).to_vec();
    files.retain(|file| file.exists());
    build_go(name, sources, &files)
}

/// The franz-go program for runs of transactions under faults.
pub(crate) fn transactions_under_faults() -> Result<Command> {
    franz_go_program("faults")
}

/// The program in a folder below `clients/franz-go`.
///
/// # Errors
/// When it does not build.
pub fn franz_go_program(folder: &str) -> Result<Command> {
    let sources = client_sources("franz-go").join(folder);
    let files = ["main.go", "../go.mod", "../go.sum"].map(|file| sources.join(file));
    build_go(&format!("franz-go-{folder}"), &sources, &files).map(Command::new)
}

fn build_go(name: &str, sources: &Path, files: &[PathBuf]) -> Result<PathBuf> {
    let folder = get_or_install(&keyed(name, files)?, |folder| {
        // One build at a time, so that the second finds the standard library compiled.
        static BUILD: Mutex<()> = Mutex::new(());
        let _build = BUILD.lock().unwrap_or_else(PoisonError::into_inner);
        run(Command::new("go")
            .env("CGO_ENABLED", "0")
            // No inlining and no debug information: the build takes longer than all runs together.
            .args([
                "build",
                "-gcflags=all=-l -dwarf=false",
                "-ldflags=-s -w",
                "-buildvcs=false",
                "-o",
            ])
            .arg(folder.join("client"))
            .arg(".")
            .current_dir(sources))?;
        Ok(())
    })?;
    Ok(folder.join("client"))
}

/// A folder with a client's `scripts` and the packages that its lock file pins.
///
/// # Errors
/// When they cannot be installed.
pub fn node(name: &str, scripts: &[&str]) -> Result<PathBuf> {
    let files = scripts.iter().chain(&["package.json", "package-lock.json"]);
    let files = Vec::from_iter(files.map(|file| client_sources(name).join(file)));
    get_or_install(&keyed(name, &files)?, |folder| {
        for file in &files {
            fs::copy(file, folder.join(file.file_name().context("a file name")?))?;
        }
        run(Command::new("npm")
            .args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"])
            .current_dir(folder))?;
        Ok(())
    })
}

/// The classes compiled from `clients/java/*.java`.
///
/// # Errors
/// When `javac` is missing or refuses them.
pub fn java_classes() -> Result<PathBuf> {
    let sources = client_sources("java");
    let files = [
        "Application.java",
        "Client.java",
        "Members.java",
        "NumberSource.java",
        "Relay.java",
        "Secure.java",
        "Share.java",
        "Streams.java",
        "StreamsRelay.java",
        "Tools.java",
        "Transact.java",
    ]
    .map(|file| sources.join(file));
    let class_path = apache_kafka::class_path()?;
    get_or_install(&keyed("java", &files)?, |folder| {
        run(Command::new("javac")
            .arg("-cp")
            .arg(&class_path)
            .arg("-d")
            .arg(folder)
            .args(&files))?;
        Ok(())
    })
}

/// The program of the oldest Java client that Apache Kafka 4 accepts. Its one command is `transact`.
///
/// # Errors
/// When Maven or `javac` is missing or fails.
pub fn oldest_java() -> Result<Command> {
    with_own_jars("java-2.1", &[client_sources("java").join("Transact.java")])
}

/// The program of Spring for Apache Kafka. Its one command is `share`.
///
/// # Errors
/// As [`oldest_java`].
pub fn spring_kafka() -> Result<Command> {
    with_own_jars("spring-kafka", &[])
}

/// The `Client.java` of a folder that has a `pom.xml` of its own.
fn with_own_jars(name: &str, other_sources: &[PathBuf]) -> Result<Command> {
    let own = ["pom.xml", "Client.java"].map(|file| client_sources(name).join(file));
    let files = [&own, other_sources].concat();
    let class_path = |folder: &Path| format!("{0}/libs/*:{0}", folder.display());
    let folder = get_or_install(&keyed(name, &files)?, |folder| {
        apache_kafka::fetch_jars(&files[0], &folder.join("libs"))?;
        run(Command::new("javac")
            .args(["-cp", &class_path(folder), "-d"])
            .arg(folder)
            .args(&files[1..]))?;
        Ok(())
    })?;
    let mut command = apache_kafka::quick_java(256);
    command.args([
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
        "-cp",
        &class_path(&folder),
        "Client",
    ]);
    Ok(command)
}

fn rust(sources: &Path) -> Result<PathBuf> {
    let files = [
        "Cargo.toml",
        "Cargo.lock",
        "src/main.rs",
        "src/transact.rs",
        "src/workload.rs",
    ]
    .map(|file| sources.join(file));
    // librdkafka is slow to build: its build folder stays when only the program changes.
    let kept = get_or_install(&keyed("rdkafka-build", &files[1..2])?, |_| Ok(()))?;
    let folder = get_or_install(&keyed("rdkafka", &files)?, |folder| {
        let temporary;
        let build = if suits_configure(&kept) {
            &kept
        } else {
            temporary = folder_for_configure()?;
            temporary.path()
        };
        let copy = folder.join("sources");
        copy_folder(sources, &copy)?;
        run(crate::highwater::cargo()
            // Its wrapper for C++ is left out, so that a C compiler is enough.
            .envs([("GNUMAKEFLAGS", "LIBSUBDIRS=src"), ("CXX", "cc")])
            // Optimized, librdkafka and zstd take minutes to compile.
            .envs([("CFLAGS", "-O0 -g0"), ("CARGO_PROFILE_DEV_DEBUG", "0")])
            .args(["build", "--locked", "--quiet", "--target-dir"])
            .arg(build)
            .current_dir(&copy))?;
        fs::copy(build.join("debug/compat-rdkafka"), folder.join("client"))?;
        Ok(())
    })?;
    Ok(folder.join("client"))
}

/// librdkafka's `configure` gives the path of its folder to the shell without quotes.
fn suits_configure(folder: &Path) -> bool {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-".contains(letter);
    let resolved = folder.canonicalize();
    resolved.is_ok_and(|path| path.to_string_lossy().chars().all(is_plain))
}

fn folder_for_configure() -> Result<TempDir> {
    let parent = [std::env::temp_dir(), "/tmp".into()]
        .into_iter()
        .find(|parent| suits_configure(parent))
        .context("librdkafka builds only in a path without spaces: set TMPDIR to one")?;
    Ok(TempDir::with_prefix_in("highwater-rdkafka-", parent)?)
}

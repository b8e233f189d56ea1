//! The Kafka modules of the real Testcontainers libraries, on our image.

use std::ffi::OsStr;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use compat_tests::cache::{digest, get_or_install, run, workspace_root};
use compat_tests::clients;

use crate::daemon::{DEBIAN, Docker, docker};

fn sources() -> PathBuf {
    workspace_root().join("compat-tests/docker/testcontainers")
}

fn command(docker: &Docker, program: impl AsRef<OsStr>) -> Command {
    let mut command = docker.command(program);
    command.envs([
        // These two would pull images.
        ("TESTCONTAINERS_RYUK_DISABLED", "true"),
        ("TESTCONTAINERS_CHECKS_DISABLE", "true"),
        // The daemon's ports are local, also when the tests themselves run in a container.
        ("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1"),
        ("TESTCONTAINERS_CONNECTION_MODE", "docker_host"),
    ]);
    command
}

#[test]
fn java_starts_the_image_as_apaches_and_as_confluents() {
    let Some(docker) = docker() else { return };
    let [pom, program] = ["pom.xml", "RoundTrip.java"].map(|file| sources().join(file));
    let texts = [&pom, &program].map(|file| fs::read(file).unwrap());
    let key = format!(
        "testcontainers-java-{}",
        digest(texts.iter().map(Vec::as_slice))
    );
    let folder = get_or_install(&key, |folder| {
        run(Command::new("mvn")
            .args(["-q", "-B", "dependency:copy-dependencies", "-f"])
            .arg(&pom)
            .arg(format!("-DoutputDirectory={}", folder.display())))?;
        run(Command::new("javac")
            .args(["-cp", "*", "-d", "."])
            .arg(&program)
            .current_dir(folder))?;
        Ok(())
    });
    let mut java = command(docker, "java");
    // It keeps the way it found the daemon in the user's home.
    let home = docker.folder_of_root("java-home");
    java.arg(format!("-Duser.home={}", home.display()));
    java.args(["-XX:TieredStopAtLevel=1", "-cp", ".:*", "RoundTrip", DEBIAN]);
    let printed = run(java.current_dir(folder.unwrap())).unwrap();
    assert_eq!(printed, "apache\nhealthy\nconfluent\ndeprecated\n");
}

#[test]
fn python_starts_the_image_in_both_modes() {
    let Some(docker) = docker() else { return };
    // `with_kraft` takes the tag for a version of Confluent's image.
    let image = "highwater:7.6.0";
    docker.run(&["tag", DEBIAN, image]).unwrap();
    let python = clients::python("testcontainers-python", &sources()).unwrap();
    let printed = run(command(docker, python)
        .arg(sources().join("round_trip.py"))
        .arg(image));
    assert_eq!(printed.unwrap(), "default\nkraft\n");
}

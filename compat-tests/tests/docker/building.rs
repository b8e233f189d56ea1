//! How the image is built from source. A script stands in for Cargo, whose build takes many minutes.

use std::fs;
use std::os::unix::fs::symlink;

use compat_tests::cache::run;

use crate::daemon::{BASE, Docker, Project, conda_programs, second_docker};

/// Without buildx, so with the classic builder: conda-forge's buildx reports no version, and Compose refuses it.
const CURRENT: [&str; 2] = ["docker-cli=29.5.2", "docker-compose=5.5.1"];
/// It appends its arguments to a file that ends up in the image.
const CARGO: &str = r#"#!/bin/sh -e
echo "cargo $*" | tee -a LICENSE
install -D docker/highwater "target/$3/highwater"
"#;

/// Builds an image that has that Cargo and claims ten cores.
fn build_laptop(docker: &Docker, tag: &str) {
    let folder = docker.folder_of_root(tag);
    let dockerfile =
        format!("FROM {BASE}\nCOPY cargo nproc /usr/local/bin/\nRUN chmod +x /usr/local/bin/*\n");
    fs::write(folder.join("Dockerfile"), dockerfile).unwrap();
    fs::write(folder.join("cargo"), CARGO).unwrap();
    fs::write(folder.join("nproc"), "#!/bin/sh\necho 10\n").unwrap();
    run(docker.docker(&["build", "--tag", tag]).arg(folder)).unwrap();
}

#[test]
fn the_memory_limits_the_jobs_and_a_failure_says_what_to_change() {
    let Some(docker) = second_docker() else {
        return;
    };
    build_laptop(docker, "laptop");
    let mount = format!("{}:/docker:ro", docker.compose_folder().display());
    let compile = |options: &[&str], profile: &str| {
        let mut command = docker.docker(&["run", "--rm", "-v", &mount]);
        run(command
            .args(options)
            .args(["laptop", "sh", "/docker/compile", profile]))
    };
    let said = compile(&["--memory=1g"], "release").unwrap();
    assert!(said.contains("--jobs 1 "), "{said}");
    // A machine that is short of memory itself gets one.
    let said = compile(&["--memory=4g"], "release").unwrap();
    assert!(
        said.contains("--jobs 2 ") || said.contains("--jobs 1 "),
        "{said}"
    );

    for (profile, advice) in [("dist", "needs over 7 GB"), ("fast", "release or dist")] {
        let error = compile(&["--read-only"], profile).unwrap_err();
        assert!(error.to_string().contains(advice), "{error}");
    }
}

#[test]
fn old_and_current_compose_build_once_whichever_services_are_named() {
    let Some(docker) = second_docker() else {
        return;
    };
    let programs = conda_programs("compose", &CURRENT);
    let config = docker.folder_of_root("current-compose");
    symlink(&programs, config.join("cli-plugins")).unwrap();
    build_laptop(docker, "toolchain");
    let profile = "services: {kafka3: {profiles: [more]}}";
    fs::write(docker.compose_folder().join("profile.yaml"), profile).unwrap();

    let _ports = docker.ports();
    let image = "highwater:from-source";
    for is_current in [false, true] {
        for (file, arguments, container, is_dist) in [
            ("compose.yaml", "up", "kafka1", false),
            ("compose.yaml", "up kafka2", "kafka2", false),
            ("compose.yaml", "up controller3", "controller3", true),
            (
                "compose.yaml",
                "-f profile.yaml --profile more up",
                "kafka3",
                false,
            ),
            ("compose.single.yaml", "up", "kafka", true),
        ] {
            let project = Project::new(docker, file);
            let mut compose = docker.command("docker-compose");
            if is_current {
                compose = docker.command(programs.join("docker"));
                compose.arg("compose").env("DOCKER_CONFIG", &config);
            }
            let mut expected = "cargo build --profile release --jobs ";
            if is_dist {
                compose
                    .env("HIGHWATER_PROFILE", "dist")
                    .env("HIGHWATER_JOBS", "17");
                expected = "cargo build --profile dist --jobs 17 --locked -p highwater";
            }
            let arguments = arguments.replace("up", "up --build --no-start");
            let output = compose
                .args(["-f", file])
                .args(arguments.split(' '))
                .env("HIGHWATER_IMAGE", image)
                .env("HIGHWATER_BUILD_IMAGE", "toolchain")
                .env_remove("HIGHWATER_BINARY")
                .current_dir(docker.compose_folder())
                .output()
                .unwrap();
            let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert!(output.status.success(), "{arguments}: {said}");
            assert!(!said.contains("Pulling"), "{arguments}: {said}");
            assert_eq!(said.matches("Successfully tagged").count(), 1, "{said}");

            let notes = format!("{container}:/usr/share/doc/highwater/LICENSE");
            let notes = docker.run(&["cp", &notes, "-"]).unwrap();
            assert!(notes.contains(expected), "{arguments}: {said}");
            project.down();
            // The next build finds no image, but its layers.
            docker
                .run(&["tag", image, &format!("layers:{is_current}-{is_dist}")])
                .unwrap();
            docker.run(&["rmi", image]).unwrap();
        }
    }
}

//! The Helm chart, in Kubernetes' own control plane. `production/chart.py` has the steps.

use compat_tests::cache::{client_sources, run, workspace_root};
use compat_tests::clients;

use crate::daemon::{MINIMAL, conda_programs, docker};

const PROGRAMS: [&str; 4] = [
    "etcd=3.4.16",
    "kubernetes-client=1.34.3",
    "kubernetes-helm=4.2.0",
    "kubernetes-server=1.34.3",
];

#[test]
fn the_api_server_accepts_it_and_its_pods_serve_through_updates_and_losses() {
    let Some(docker) = docker() else { return };
    let programs = conda_programs("kubernetes", &PROGRAMS);
    let python = clients::python("confluent-kafka", &client_sources("confluent-kafka")).unwrap();
    let mut command = docker.command("unshare");
    command.args(["--mount", "sh", "-c", r#"PATH=$0:$PATH exec "$@""#]);
    command.arg(programs).arg(python).arg("-B");
    command.arg(workspace_root().join("compat-tests/production/chart.py"));
    command.env("HOME", docker.folder_of_root("helm-home"));
    let printed = run(command.arg(MINIMAL)).unwrap_or_else(|error| panic!("{error:#}"));
    assert_eq!(
        printed.matches("written without an error").count(),
        2,
        "{printed}"
    );
}

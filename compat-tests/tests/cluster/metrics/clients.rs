//! What the requests of the newest client leave in the metrics.

use compat_tests::cluster::for_highwater_cluster;
use compat_tests::java_tools;

use super::page::{Page, expect};
use super::values::alone;
use super::with_http;

const ERRORS: &str = "kafka_network_requestmetrics_errors_total";
const REQUESTS: &str = "kafka_network_requestmetrics_requests_total";
const API_VERSIONS: &str = r#"request="ApiVersions""#;

#[test]
fn no_connection_of_the_newest_java_client_begins_with_a_refusal() {
    let (options, ports) = with_http(alone(), &[1]);
    for_highwater_cluster(&options, |cluster| {
        let sum =
            |name, labels: &[&str]| -> f64 { Page::of(ports[&1]).all(name, labels).iter().sum() };
        let before = sum(REQUESTS, &[API_VERSIONS]);
        let args = ["--bootstrap-server", &cluster.bootstrap(), "--list"];
        let listed = java_tools::run("topics", &args, b"").unwrap();
        assert_eq!(listed.status, 0, "{listed:?}");
        assert!(sum(REQUESTS, &[API_VERSIONS]) > before);
        let errors = sum(ERRORS, &[API_VERSIONS]) - sum(ERRORS, &[API_VERSIONS, r#"error="NONE""#]);
        assert_eq!(errors, 0.0);

        // A client of the future is counted.
        let mut connection = cluster.connect(1).unwrap();
        connection.send_body(18, 99, &[]).unwrap();
        connection.read_frame().unwrap().expect("an answer");
        let refused = [API_VERSIONS, r#"error="UNSUPPORTED_VERSION""#];
        expect(&[ports[&1]], ERRORS, &refused, &[1.0]);
    });
}

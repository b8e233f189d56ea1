//! Many, slow and silent connections, on a broker with 256 MiB.

use std::time::Duration;

use compat_tests::cluster::for_highwater_cluster;
use compat_tests::process::raise_open_file_limit;
use serde_json::json;

use super::support::{Registry, labelled, labelled_text, registration, small_broker};

#[test]
fn five_hundred_kept_alive_connections_are_all_served() {
    raise_open_file_limit().unwrap();
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        registry.register("a");
        let mut clients = Vec::from_iter((0..500).map(|_| registry.connect()));
        for (route, body) in [
            ("GET /schemas/ids/1", ""),
            ("GET /subjects/a/versions/1", ""),
            (&*registration("b"), &*labelled("a")),
        ] {
            for client in &mut clients {
                client.begin(route, Some(body.len())).unwrap();
                client.write(body.as_bytes()).unwrap();
            }
            for client in &mut clients {
                assert_eq!(
                    client.receive().unwrap().json().unwrap()["schema"],
                    labelled_text("a")
                );
            }
        }
        assert_eq!(registry.get("/subjects/b/versions"), json!([1]));
    });
}

#[test]
fn more_clients_than_places_take_turns() {
    raise_open_file_limit().unwrap();
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        registry.register("a");
        let mut clients = Vec::from_iter((0..1000).map(|_| registry.connect()));
        for client in clients.iter_mut().rev() {
            client.begin("GET /subjects", Some(0)).unwrap();
        }
        for client in &mut clients {
            assert_eq!(client.receive().unwrap().json().unwrap(), json!(["a"]));
        }
    });
}

#[test]
fn stalled_uploads_and_silent_connections_keep_nobody_out() {
    raise_open_file_limit().unwrap();
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        let large = labelled(&"x".repeat(900_000));
        let sent_bytes = [100, 0, 10_000, 70_000].repeat(50);
        let _silent = Vec::from_iter((0..1500).map(|_| registry.connect()));
        let mut stalled = Vec::from_iter(sent_bytes.iter().map(|&sent| {
            let mut client = registry.connect();
            client
                .begin(&registration("stalled"), Some(large.len()))
                .unwrap();
            client.write(&large.as_bytes()[..sent]).unwrap();
            client
        }));

        assert_eq!(registry.register("small"), 1);
        assert_eq!(registry.ok(&registration("large"), &large)["id"], 2);
        assert_eq!(registry.get("/subjects"), json!(["large", "small"]));
        // The first upload can still finish, so those requests have not merely outwaited the stalled ones.
        stalled[0]
            .write(&large.as_bytes()[sent_bytes[0]..])
            .unwrap();
        assert_eq!(stalled[0].receive().unwrap().json().unwrap()["id"], 2);
    });
}

#[test]
fn a_slow_upload_is_accepted() {
    for_highwater_cluster(&small_broker(), |cluster| {
        let label = "x".repeat(200_000);
        let body = labelled(&label);
        let mut client = Registry::of(cluster, 1).connect();
        client
            .begin(&registration("slow"), Some(body.len()))
            .unwrap();
        // 16 KB a second, for 12 s.
        for piece in body.as_bytes().chunks(8000) {
            std::thread::sleep(Duration::from_millis(500));
            client.write(piece).unwrap();
        }
        assert!(client.receive().unwrap().json().unwrap()["schema"] == labelled_text(&label));
    });
}

//! What the schema registry costs with many schemas, against the same broker and data with the registry off.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use compat_tests::http::{HttpClient, client_on};
use compat_tests::process::free_port;
use compat_tests::raw::Connection;
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use serde_json::json;

use crate::broker::{Bench, wait_until};
use crate::load::{Acks, LoadThread, Samples, Topic, run_window};
use crate::process::MIB;
use crate::report::{Figure, figure};
use crate::settings::Settings;

pub(crate) const EXTRA_TIME: &str = "extra time until ready";
pub(crate) const EXTRA_MEMORY: &str = "extra memory";
pub(crate) const LOOK_UPS_OF_A_CORE: &str = "look-ups on one core";

const LISTENERS: &str = "schema.registry.listeners";
const SCHEMAS: usize = 10_000;
const VERSIONS_OF_A_SUBJECT: usize = 5;
const CONNECTIONS: u64 = 8;

pub(crate) fn run(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let count = settings.scaled(SCHEMAS);
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()?));
    restart_with_registry(bench, address, "GET /")?;
    let registrations = register(address, count)?;

    let ready_off = restart_without_registry(bench)?;
    let memory_off = memory_at_rest(bench)?;
    let last_id = format!("GET /schemas/ids/{count}");
    let ready = restart_with_registry(bench, address, &last_id)?;
    let memory = memory_at_rest(bench)?;

    on_one_core(|| restart_with_registry(bench, address, &last_id))?;
    let threads = (0..CONNECTIONS).map(|seed| look_ups(address, count, seed));
    let mut measured = run_window(settings.length(), threads.collect(), &bench.pids()?)?;
    // The peak during the look-ups counts too, so that nothing that is loaded lazily is missed.
    let memory = memory.max(measured.used.most_memory_mib);
    let [ready_off, ready] = [ready_off, ready].map(|time| time.as_secs_f64() * 1000.0);
    let mut figures = vec![
        figure("registrations", "1/s", registrations),
        figure("ready, registry off", "ms", ready_off),
        figure(EXTRA_TIME, "ms", ready - ready_off),
        figure("memory, registry off", "MB", memory_off * MIB / 1e6),
        figure(EXTRA_MEMORY, "MB", (memory - memory_off) * MIB / 1e6),
        figure(LOOK_UPS_OF_A_CORE, "1/s", measured.requests_per_second()),
    ];
    figures.extend(measured.samples.latencies.figures("look-up "));
    Ok(figures)
}

/// Returns the time from the start of the process until it serves the schemas' partition to Kafka clients.
fn restart_without_registry(bench: &mut Bench) -> Result<Duration> {
    bench.stop()?;
    bench.broker()?.set_property(LISTENERS, "");
    let topic = Topic {
        name: "_schemas".to_owned(),
        partitions: 1,
        leaders: bench.addresses.clone(),
        is_by_tls: false,
        acks: Acks::Leader,
    };
    bench.start_again(&[topic])
}

/// Returns the time from the start of the process until the registry has answered `route`.
fn restart_with_registry(bench: &mut Bench, address: SocketAddr, route: &str) -> Result<Duration> {
    bench.stop()?;
    bench.broker()?.set_property(LISTENERS, address);
    let began = Instant::now();
    bench.broker()?.start_again()?;
    wait_until("the registry listens", || Ok(connect(address).is_ok()))?;
    connect(address)?.call(route, "")?.json()?;
    Ok(began.elapsed())
}

/// Confines the processes that `start` starts to one core.
fn on_one_core<T>(start: impl FnOnce() -> Result<T>) -> Result<T> {
    let (all, mut one) = (sched_getaffinity(None)?, CpuSet::new());
    one.set(sched_getcpu());
    sched_setaffinity(None, &one)?;
    let started = start();
    sched_setaffinity(None, &all)?;
    started
}

fn memory_at_rest(bench: &Bench) -> Result<f64> {
    std::thread::sleep(Duration::from_secs(1));
    Ok(bench.used()?.memory_mib)
}

fn connect(address: SocketAddr) -> Result<HttpClient> {
    client_on(Connection::open(address)?)
}

/// Registers schemas one after another, each with a compatibility check, and returns the rate per second.
fn register(address: SocketAddr, count: usize) -> Result<f64> {
    let request = |index| {
        let subject = index / VERSIONS_OF_A_SUBJECT;
        let (format, text) = schema(subject, index % VERSIONS_OF_A_SUBJECT);
        let body = json!({"schemaType": format, "schema": text}).to_string();
        (
            format!("POST /subjects/orders-{subject}-value/versions"),
            body,
        )
    };
    let requests: Vec<_> = (0..count).map(request).collect();
    let mut client = connect(address)?;
    let began = Instant::now();
    for (id, (route, body)) in (1..).zip(&requests) {
        let answer = client.call(route, body)?.json()?;
        ensure!(answer["id"] == id, "schema {id} was registered as {answer}");
    }
    Ok(count as f64 / began.elapsed().as_secs_f64())
}

/// A format and a text of about 1 KB. Subjects alternate between the formats, and each version adds an optional field.
fn schema(subject: usize, added_fields: usize) -> (&'static str, String) {
    const WORDS: [&str; 5] = ["customer", "shipment", "invoice", "warehouse", "discount"];
    let name = format!("Order{subject}");
    let fields = |count: usize| {
        (1..=count + added_fields).map(|number| {
            let word = WORDS[(subject + number) % WORDS.len()];
            (number, format!("{word}_detail_{number}"))
        })
    };
    match subject % 3 {
        0 => {
            let fields = fields(8).map(|(number, name)| {
                let kind = ["string", "long", "double"][number % 3];
                json!({"name": name, "type": ["null", kind], "default": null, "doc": "Set at checkout."})
            });
            let fields: Vec<_> = fields.collect();
            let record = json!({"type": "record", "name": name, "namespace": "shop.orders", "fields": fields});
            ("AVRO", record.to_string())
        }
        1 => {
            let fields = fields(23).map(|(number, name)| {
                let kind = ["string", "optional int64", "repeated double"][number % 3];
                format!("  {kind} {name} = {number};\n")
            });
            let fields = fields.collect::<Vec<_>>().concat();
            let head = "syntax = \"proto3\";\npackage shop.orders;";
            (
                "PROTOBUF",
                format!("{head}\n\nmessage {name} {{\n{fields}}}\n"),
            )
        }
        _ => {
            let fields = fields(11).map(|(number, name)| {
                let kind = ["string", "integer", "number"][number % 3];
                (
                    name,
                    json!({"type": kind, "description": "Set at checkout."}),
                )
            });
            let fields: serde_json::Map<_, _> = fields.collect();
            let object = json!({"title": name, "type": "object", "properties": fields, "additionalProperties": false});
            ("JSON", object.to_string())
        }
    }
}

/// One kept-alive connection that asks for random ids, one at a time.
fn look_ups(address: SocketAddr, count: usize, seed: u64) -> LoadThread<'static> {
    Box::new(move |window| {
        let mut client = connect(address)?;
        let mut random = fastrand::Rng::with_seed(seed);
        let mut samples = Samples::default();
        while !window.is_over_at(Instant::now()) {
            let route = format!("GET /schemas/ids/{}", random.usize(1..=count));
            let sent = Instant::now();
            let response = client.call(&route, "")?;
            let received = Instant::now();
            ensure!(response.status == 200, "{route}: {response:?}");
            if window.contains(received) {
                samples.latencies.push(received - sent);
            }
        }
        Ok(samples)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_middle_version_of_each_format_has_about_a_kilobyte() {
        for subject in 1000..1003 {
            let (format, text) = schema(subject, VERSIONS_OF_A_SUBJECT / 2);
            assert!(
                (1000..1100).contains(&text.len()),
                "{format}: {}",
                text.len()
            );
        }
    }
}

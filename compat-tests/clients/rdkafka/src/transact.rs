//! The command `transact`; see ../../README.md.

use std::collections::HashMap;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use rdkafka::ClientConfig;
use rdkafka::client::ClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaResult;
use rdkafka::message::{DeliveryResult, Message};
use rdkafka::producer::{BaseRecord, Producer, ProducerContext, ThreadedProducer};

const LIMIT: Duration = Duration::from_secs(120);

struct Deliveries;

impl ClientContext for Deliveries {}

impl ProducerContext for Deliveries {
    type DeliveryOpaque = Box<Sender<KafkaResult<()>>>;

    fn delivery(&self, result: &DeliveryResult<'_>, sender: Self::DeliveryOpaque) {
        let result = result.as_ref().map(drop);
        sender
            .send(result.map_err(|(error, _)| error.clone()))
            .unwrap();
    }
}

struct Clients {
    config: ClientConfig,
    producers: HashMap<String, ThreadedProducer<Deliveries>>,
    consumers: HashMap<String, BaseConsumer>,
}

impl Clients {
    fn step(&mut self, words: &[&str]) -> KafkaResult<String> {
        match *words {
            ["init", name, id, timeout_ms] => {
                let producer = self
                    .config
                    .clone()
                    .set("transactional.id", id)
                    .set("transaction.timeout.ms", timeout_ms)
                    .create_with_context(Deliveries)?;
                self.producers.insert(name.to_owned(), producer);
                self.producers[name].init_transactions(LIMIT)?;
            }
            ["begin", name] => self.producers[name].begin_transaction()?,
            ["send", name, topic, value] => {
                let (sender, delivered) = channel();
                let record = BaseRecord::<(), _, _>::with_opaque_to(topic, Box::new(sender));
                let producer = &self.producers[name];
                producer
                    .send(record.partition(0).payload(value))
                    .map_err(|(error, _)| error)?;
                // Else a new topic is looked up by a timer, up to a second later.
                producer.client().fetch_metadata(Some(topic), LIMIT)?;
                delivered.recv().unwrap()?;
            }
            ["offsets", name] => {
                let consumer = &self.consumers[name];
                let (offsets, member) = (consumer.position()?, consumer.group_metadata().unwrap());
                self.producers[name].send_offsets_to_transaction(&offsets, &member, LIMIT)?;
            }
            ["commit", name] => self.producers[name].commit_transaction(LIMIT)?,
            ["abort", name] => self.producers[name].abort_transaction(LIMIT)?,
            ["subscribe", name, topic, group, isolation] => {
                let consumer: BaseConsumer = self
                    .config
                    .clone()
                    .set("group.id", group)
                    .set("isolation.level", isolation)
                    .set("auto.offset.reset", "earliest")
                    .set("enable.auto.commit", "false")
                    .create()?;
                consumer.subscribe(&[topic])?;
                self.consumers.insert(name.to_owned(), consumer);
            }
            ["poll", name] => {
                let message = self.consumers[name].iter().next().unwrap()?;
                return Ok(String::from_utf8_lossy(message.payload().unwrap()).into_owned());
            }
            ["leave", name] => drop(self.consumers.remove(name)),
            _ => panic!("no step {words:?}"),
        }
        Ok(String::new())
    }
}

pub fn transact(bootstrap: &str) {
    let mut clients = Clients {
        config: ClientConfig::new(),
        producers: HashMap::new(),
        consumers: HashMap::new(),
    };
    clients.config.set("bootstrap.servers", bootstrap);
    for line in std::io::stdin().lines() {
        match clients.step(&line.unwrap().split(' ').collect::<Vec<_>>()) {
            Ok(value) => println!("ok {value}"),
            Err(error) => println!("error {error}"),
        }
    }
}

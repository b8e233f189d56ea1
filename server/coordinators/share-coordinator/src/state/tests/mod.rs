mod harness;
mod kafka_records;
mod model;
mod rules;

mod harness;
mod kafka_records;
mod lost_records;
mod model;
mod rules;

//! A consumer: reads topics from the leaders of their partitions, alone or as a member of a group.

mod assignment;
mod assignor;
mod bounds;
mod client;
mod config;
mod fetch;
mod group;
mod lookup;
mod member;
mod position;
mod protocol;
mod records;
pub mod share;
mod subscription;
#[cfg(test)]
mod tests;

pub use bounds::{Bounds, Offsets};
pub use client::Consumer;
pub use config::{ConsumerConfig, Reset};
pub use group::decode_assignment;
pub use records::Fetched;
pub use subscription::{Received, Start, Subscription};

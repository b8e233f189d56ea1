//! The images and the compose files, really built and run by a Docker daemon of the test's own: what is in them, how
//! they start and stop, what they refuse, and the demonstrations on three brokers.
//!
//! Only root can run a daemon. Elsewhere the tests are skipped, unless `HIGHWATER_SKIP_NOTHING` is set.

mod bad_input;
mod building;
mod chart;
mod daemon;
mod demonstrations;
mod drop_in;
mod examples;
mod hosts;
mod images;
mod monitoring;
mod schema_registry;
mod single;
mod testcontainers;

//! `highwater doctor` names what is wrong with broken clients of three brokers, and finds nothing in healthy ones.

mod command;
mod faults;
mod groups;
mod healthy;
mod members;
mod misconfigured;
mod quiet;
mod replicas;
mod site;
mod slow_disks;
mod support;

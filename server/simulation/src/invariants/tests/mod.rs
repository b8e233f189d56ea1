//! Each judge passes what is right and names what is wrong.

mod cluster;
mod excuses;
mod logs;
mod members;
mod removals;
mod samples;
mod tables;
mod transactions;

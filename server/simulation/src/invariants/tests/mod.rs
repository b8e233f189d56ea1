//! Each judge passes what is right and names what is wrong.

mod cluster;
mod logs;
mod members;
mod samples;
mod transactions;

//! The rules of replication in a whole cluster: golden scripts of single situations.

mod invariants;
mod model;
mod playback;
mod scripts;

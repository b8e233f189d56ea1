//! A run with transactions. Producers append unique values to several lists at once, a copier moves them to a second
//! topic together with its offsets, and `read_committed` readers follow both, while coordinators, leaders and the
//! clients themselves are killed, paused and cut off.

pub mod checkers;
pub mod history;
pub mod run;
mod workload;

//! `highwater drill`: runs an application under one fault at a time, and compares its output with that of a run without
//! faults.
//!
//! A `run` has its own `cluster`, which is a `highwater test-cluster` process, and keeps the `application` running on
//! it. Two runs without faults give the `reference`. Each further run performs the `steps` of one row of the `scenario`
//! table, and pure functions give its `verdict` and the `cause` of a failure.
//!
//! # Why a slow application does not fail
//!
//! A fault is tied to a request, and not to the clock. Time decides only how long the drill waits (`pace`), and every
//! wait grows with the application's and the machine's slowness. A time-out is "stuck", never "lost". A record counts
//! as lost only if the application will not read it again, because it has committed the whole input or resumes at its
//! end, and has been shut down without writing it. An application without input has no position. Its record counts as
//! lost if neither a long wait nor a restart makes it send the record.

mod application;
mod arguments;
mod blind_spots;
mod cause;
mod child;
mod cluster;
mod commit_timer;
mod drill;
mod feed;
mod guard;
mod identity;
mod input;
mod judge;
mod kill_evidence;
mod observer;
mod pace;
mod process;
mod reference;
mod report;
mod requests;
mod run;
mod scenario;
mod steps;
mod story;
mod transcript;
mod verdict;

pub use arguments::DrillArguments;
pub use drill::drill;
pub use guard::guard;
pub use report::{NOT_JUDGED, Report};

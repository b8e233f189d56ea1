//! What transaction coordinators and the leaders of partitions ask of each other: markers go to the leaders, and
//! verifications to the coordinators. Where both are this node, that is a plain call.

mod marker_call;
mod marker_channel;
mod marker_outcomes;
mod marker_stamp;
mod marker_writer;
mod open_transaction;
mod positions;
mod unreported;
mod verification_call;
mod verifier;

pub use marker_channel::{MarkerChannel, MarkerMetrics};
pub use marker_outcomes::encode_ended;
pub use marker_writer::MarkerWriter;
pub use positions::{inherited_of, positions_of};
pub use verifier::{TxnVerifier, TxnWrite, VerificationMetrics};

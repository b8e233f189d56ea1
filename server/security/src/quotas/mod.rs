//! Client quotas, computed as Apache Kafka computes them.
//!
//! [`QuotaRules`] says which limit a client has and who shares it, [`Rate`] and `TokenBucket` say how long a client
//! that is above it has to wait, and [`ClientQuotas`] keeps what each has used. [`Crowd`] is for
//! connections that are nobody's yet.

mod allowance;
mod crowd;
mod rate;
mod rules;
mod token_bucket;

pub use allowance::{Allowance, ClientQuotas, QuotaWindows, Stopwatch, Throttled};
pub use crowd::Crowd;
pub use rate::{Rate, Window};
pub use rules::{Name, QuotaKind, QuotaRules};

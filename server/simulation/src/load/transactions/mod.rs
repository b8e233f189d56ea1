//! Transactional producers and a `read_committed` reader, on topics of their own.

mod finish;
mod producer;
mod reader;
mod requests;
mod transaction;
mod transport;

pub(super) use finish::finish;
pub(super) use producer::{TRANSACTIONAL_IDS, TransactionalProducer};
pub(super) use reader::{READ_COMMITTED, Reader, decode};

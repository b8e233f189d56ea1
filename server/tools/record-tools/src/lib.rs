//! The tools that write and read records: `produce`, `consume`, Kafka's console producer and consumers, and its two
//! performance tests.
//!
//! They are a separate crate because their loops over records are optimised for speed, and the other tools for size.

mod console_consumer;
mod console_producer;
mod consumer_perf_test;
mod fixed;
mod misspelling;
mod producer_perf_test;
mod schemas;

use std::io::Write;

use anyhow::Result;
pub use console_consumer::ConsoleConsumerArguments;
pub use console_consumer::share::ConsoleShareConsumerArguments;
pub use console_consumer::short::Consume;
pub use console_producer::ConsoleProducerArguments;
pub use console_producer::short::Produce;
pub use consumer_perf_test::ConsumerPerfTestArguments;
use futures_util::future::LocalBoxFuture;
pub use producer_perf_test::ProducerPerfTestArguments;

/// A tool with its arguments.
#[derive(Debug)]
pub enum RecordTool {
    Produce(Produce),
    Consume(Consume),
    ConsoleProducer(ConsoleProducerArguments),
    ConsoleConsumer(ConsoleConsumerArguments),
    ShareConsumer(ConsoleShareConsumerArguments),
    ProducerPerfTest(ProducerPerfTestArguments),
    ConsumerPerfTest(ConsumerPerfTestArguments),
}

impl RecordTool {
    /// Runs the tool. The future is boxed, because an `async fn` is compiled in the crate that awaits it.
    pub fn run(self, out: &mut dyn Write) -> LocalBoxFuture<'_, Result<()>> {
        match self {
            Self::Produce(it) => Box::pin(it.run(out)),
            Self::Consume(it) => Box::pin(it.run(out)),
            Self::ConsoleProducer(it) => Box::pin(console_producer::run(it, out)),
            Self::ConsoleConsumer(it) => Box::pin(console_consumer::run(it, out)),
            Self::ShareConsumer(it) => Box::pin(console_consumer::share::run(it, out)),
            Self::ProducerPerfTest(it) => Box::pin(producer_perf_test::run(it, out)),
            Self::ConsumerPerfTest(it) => Box::pin(consumer_perf_test::run(it, out)),
        }
    }
}

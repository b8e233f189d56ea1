//! `dump-log`: what is in the files of a partition, as `kafka-dump-log.sh` prints it.

mod batches;
mod decoder;
mod files;
mod findings;
mod index;
mod log;
mod snapshot;

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Error, Result, ensure};
use clap::Args;
use highwater_tool_basics::error::warn;

use self::decoder::Decoder;
use self::findings::Findings;

/// The decoder of keys and values unless another is named.
const STRING_DECODER: &str = "org.apache.kafka.tools.api.StringDecoder";

/// Arguments of `dump-log`.
#[derive(Debug, Args)]
pub struct DumpLogArguments {
    /// Files to dump: .log, .index, .timeindex, .txnindex, .snapshot, .checkpoint
    #[arg(long, value_name = "FILE,...", value_delimiter = ',', required = true)]
    files: Vec<PathBuf>,

    /// Print every record of a batch, not only the batch
    #[arg(long)]
    deep_iteration: bool,

    /// Also print keys and values; implied by the decoder options
    #[arg(long)]
    print_data_log: bool,

    /// Check indexes against the log without printing them
    #[arg(long)]
    verify_index_only: bool,

    /// Run the sanity check on an index that a broker runs at startup
    #[arg(long)]
    index_sanity_check: bool,

    /// Size of the largest batch that an index may point at
    #[arg(long, value_name = "BYTES", default_value_t = 5 * 1024 * 1024)]
    max_message_size: u32,

    /// Dump only the batches within this many bytes from the start of a log
    #[arg(long, value_name = "BYTES")]
    max_bytes: Option<u32>,

    /// Print only the keys and values of records, without their metadata
    #[arg(long)]
    skip_record_metadata: bool,

    /// Decode records in the format of __consumer_offsets
    #[arg(long)]
    offsets_decoder: bool,

    /// Decode records in the format of __transaction_state
    #[arg(long)]
    transaction_log_decoder: bool,

    /// Decode records in the format of the cluster metadata log
    #[arg(long)]
    cluster_metadata_decoder: bool,

    /// Decode records in the format of __share_group_state
    #[arg(long)]
    share_group_state_decoder: bool,

    /// Not supported: Highwater has no remote (tiered) storage
    #[arg(long)]
    remote_log_metadata_decoder: bool,

    /// Decoder class for keys: org.apache.kafka.tools.api.StringDecoder, IntegerDecoder or LongDecoder
    #[arg(long, value_name = "CLASS", num_args = 0..=1, default_missing_value = STRING_DECODER)]
    key_decoder_class: Option<String>,

    /// Decoder class for values; accepts the same classes as --key-decoder-class
    #[arg(long, value_name = "CLASS", num_args = 0..=1, default_missing_value = STRING_DECODER)]
    value_decoder_class: Option<String>,
}

pub(crate) fn run(arguments: &DumpLogArguments, out: &mut dyn Write) -> Result<()> {
    let decoder = arguments.decoder()?;
    let mut findings = Findings::default();
    for file in &arguments.files {
        writeln!(out, "Dumping {}", file.display())?;
        dump(arguments, &decoder, file, &mut findings, out)?;
    }
    out.flush()?;
    findings.report();
    Ok(())
}

fn dump(
    arguments: &DumpLogArguments,
    decoder: &Decoder,
    file: &Path,
    findings: &mut Findings,
    out: &mut dyn Write,
) -> Result<()> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let checks = index::Checks {
        is_sanity_only: arguments.index_sanity_check,
        is_verify_only: arguments.verify_index_only,
    };
    match name.rsplit_once('.').map(|(_, suffix)| suffix) {
        Some("log" | "truncated" | "checkpoint") => {
            let verbosity = log::Verbosity {
                is_deep: arguments.deep_iteration || arguments.prints_contents(),
                prints_contents: arguments.prints_contents(),
                skips_record_metadata: arguments.skip_record_metadata,
                max_bytes: arguments.max_bytes,
            };
            log::dump(file, &name, verbosity, decoder, findings, out)
        }
        Some("index") => {
            let max_bytes = arguments.max_message_size;
            index::dump_offset_index(file, &name, checks, max_bytes, findings, out)
        }
        Some("timeindex") => index::dump_time_index(file, &name, checks, findings, out),
        Some("txnindex") => snapshot::dump_transaction_index(file, out),
        Some("snapshot") => snapshot::dump_producer_snapshot(file, out),
        _ => {
            out.flush()?;
            warn(&format!("Ignoring unknown file {}", file.display()));
            Ok(())
        }
    }
}

impl DumpLogArguments {
    fn prints_contents(&self) -> bool {
        self.print_data_log
            || self.offsets_decoder
            || self.transaction_log_decoder
            || self.cluster_metadata_decoder
            || self.share_group_state_decoder
            || self.key_decoder_class.is_some()
            || self.value_decoder_class.is_some()
    }

    /// The requested decoder. If several are requested, the precedence is the same as in Kafka.
    fn decoder(&self) -> Result<Decoder> {
        ensure!(
            !self.remote_log_metadata_decoder,
            "--remote-log-metadata-decoder is not supported: Highwater has no remote storage."
        );
        let class = |class: &Option<String>| {
            decoder::Class::named(class.as_deref().unwrap_or(STRING_DECODER)).map_err(Error::msg)
        };
        Ok(if self.offsets_decoder {
            Decoder::Offsets
        } else if self.transaction_log_decoder {
            Decoder::TransactionLog
        } else if self.cluster_metadata_decoder {
            Decoder::ClusterMetadata
        } else if self.share_group_state_decoder {
            Decoder::ShareGroupState
        } else {
            Decoder::Classes {
                key: class(&self.key_decoder_class)?,
                value: class(&self.value_decoder_class)?,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;
    use crate::dump_log::files::base_offset;

    fn parse(words: &[&str]) -> DumpLogArguments {
        options::parse(&words.join(" ")).expect("sound arguments")
    }

    #[test]
    fn a_decoder_prints_contents() {
        let plain = parse(&["--files", "a.log,b.index"]);
        assert_eq!(plain.files.len(), 2);
        assert!(!plain.prints_contents());
        for decoder in [
            "--print-data-log",
            "--offsets-decoder",
            "--transaction-log-decoder",
            "--cluster-metadata-decoder",
            "--share-group-state-decoder",
            "--key-decoder-class",
            "--value-decoder-class=org.apache.kafka.tools.api.LongDecoder",
        ] {
            let arguments = parse(&["--files", "a.log", decoder]);
            assert!(arguments.prints_contents(), "{decoder}");
            assert!(arguments.decoder().is_ok(), "{decoder}");
        }
    }

    #[test]
    fn what_cannot_be_decoded_is_refused() {
        for refused in [
            "--remote-log-metadata-decoder",
            "--key-decoder-class=com.example.Mine",
        ] {
            let arguments = parse(&["--files", "a.log", refused]);
            assert!(arguments.decoder().is_err(), "{refused}");
        }
    }

    #[test]
    fn a_name_reports_the_base_offset() {
        assert_eq!(base_offset("00000000000000000042.log").ok(), Some(42));
        assert!(base_offset("x.log").is_err());
    }
}

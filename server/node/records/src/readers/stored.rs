//! Describes the record at which a consumer stands.

use highwater_diagnosis::stored::{Content, Data, Framing, Place, Stored};
use highwater_diagnosis::text::clip;
use highwater_host::clock;
use highwater_storage::Log;
use highwater_storage::record_batch::{
    BatchHeader, Compression, Field, Keep, RecordReader, verify_crc,
};

use crate::RecordsPart;

/// Enough to find a schema's id.
const KEEP: Keep = Keep {
    field_bytes: Framing::PREFIX_BYTES,
    headers: 64,
    header_bytes: 32,
    is_whole_or_nothing: false,
};

impl RecordsPart {
    /// `None` unless this broker leads the partition and has the offset. It reads one batch.
    pub async fn stored_at(&self, place: &Place) -> Option<Stored> {
        let partition = self
            .replicas
            .partition(&place.topic, place.partition)
            .ok()?;
        let (log, offset) = (partition.log(), place.offset);
        if !partition.view().is_leader()
            || !(log.log_start_offset()..log.high_watermark()).contains(&offset)
        {
            return None;
        }
        let read = self
            .lookups
            .run(move || content(partition.log(), offset))
            .await;
        let content = read.unwrap_or_else(|error| Err(error.into()));
        Some(Stored {
            place: place.clone(),
            content: content.unwrap_or_else(|error| Content::Unreadable(clip(&error.to_string()))),
        })
    }
}

fn content(log: &Log, offset: i64) -> Result<Content, Box<dyn std::error::Error + Send + Sync>> {
    let batch = log.read_copy(offset, 1, log.high_watermark())?.records;
    if batch.is_empty() {
        return Ok(Content::Compacted);
    }
    verify_crc(&batch)?;
    let header = BatchHeader::parse(&batch)?;
    if header.is_control() {
        return Ok(Content::Marker);
    }
    if header.is_transactional() {
        let aborted = log.aborted_transactions(header.base_offset, header.next_offset())?;
        if aborted
            .iter()
            .any(|transaction| transaction.producer_id == header.producer_id)
        {
            return Ok(Content::Aborted);
        }
    }
    let mut reader = RecordReader::new(&batch)?;
    let timestamp = loop {
        match reader.advance()? {
            Some((found, timestamp)) if found >= offset => break timestamp,
            Some(_) => {}
            None => return Ok(Content::Compacted),
        }
    };
    let record = reader.read(KEEP, &mut |_, _, _| {})?;
    let framing = |field: &Option<Field>, header: &str| {
        let mut names = record.headers.iter().flat_map(|[name, _]| name);
        Framing::of(
            field.as_ref().map(|field| &*field.start),
            names.any(|name| name.start == header),
        )
    };
    let (config, codec) = (log.config(), header.compression()?);
    Ok(Content::Data(Data {
        codec: (codec != Compression::None).then(|| format!("{codec:?}").to_lowercase()),
        key: framing(&record.key, "__key_schema_id"),
        value: framing(&record.value, "__value_schema_id"),
        value_bytes: record.value.as_ref().map_or(0, |value| value.size),
        age_ms: u64::try_from(clock::now_ms().saturating_sub(timestamp))
            .ok()
            .filter(|_| timestamp >= 0),
        retention_ms: u64::try_from(config.retention_ms)
            .ok()
            .filter(|_| config.cleanup_policy.delete && !config.ages_from_arrival),
    }))
}

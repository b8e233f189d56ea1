//! A consumer of the busy topic, with or without a fetch session.

use fastrand::Rng;
use highwater_storage::record_batch::Batches;
use highwater_wire::client::Client;
use kafka_protocol::messages::fetch_request::FetchPartition;

use super::{Busy, check, succeed};
use crate::load::{FetchSession, NO_SESSION_EPOCH};
use crate::plan::one_of;

pub(super) struct Consumer<'a> {
    busy: &'a Busy<'a>,
    client: Client,
    in_session: bool,
    session: FetchSession,
    /// The order of the partitions in a request. As in the Java consumer, one that has given records goes to the end.
    /// Without a session, which the broker may also refuse, that is all that keeps a partition from starving.
    order: Vec<i32>,
    max_bytes: i32,
    partition_max_bytes: i32,
}

impl<'a> Consumer<'a> {
    pub(super) fn new(busy: &'a Busy<'a>, in_session: bool, mut rng: Rng) -> Self {
        Self {
            busy,
            client: busy.connect(busy.leader, "consumer"),
            in_session,
            session: FetchSession::default(),
            order: (0..busy.partitions as i32).collect(),
            max_bytes: one_of(&mut rng, &[1, 700, 2000, 50 << 20]),
            partition_max_bytes: one_of(&mut rng, &[300, 1000, 1 << 20]),
        }
    }

    pub(super) async fn run(mut self) {
        let name = format!(
            "a consumer {} a session, with {} bytes and {} for a partition",
            if self.in_session { "with" } else { "without" },
            self.max_bytes,
            self.partition_max_bytes
        );
        let busy = self.busy;
        let fetch = async |positions: &mut [i64]| succeed(&name, self.fetch(positions).await);
        busy.keep_reading(&name, vec![0; busy.partitions], fetch)
            .await;
    }

    async fn fetch(&mut self, positions: &mut [i64]) -> anyhow::Result<()> {
        let wanted = (0..).zip(&*positions).map(|(index, offset)| {
            let partition = FetchPartition::default()
                .with_partition(index)
                .with_fetch_offset(*offset)
                .with_partition_max_bytes(self.partition_max_bytes);
            ((self.busy.topic_id, index), partition)
        });
        let mut request = (self.session.request(wanted.collect()))
            .with_max_wait_ms(100)
            .with_min_bytes(1)
            .with_max_bytes(self.max_bytes);
        if !self.in_session {
            request.session_epoch = NO_SESSION_EPOCH;
        }
        let rank = |index| self.order.iter().position(|it| *it == index);
        (request.topics).sort_by_key(|topic| rank(topic.partitions[0].partition));
        let response = self.client.call(&request).await?;
        // A follower's session may have taken the place of this one. The fetch is repeated at once, and counts once.
        if response.error_code == kafka_protocol::ResponseError::FetchSessionIdNotFound.code() {
            self.session = FetchSession::default();
            return Box::pin(self.fetch(positions)).await;
        }
        check(response.error_code)?;
        self.session.on_response(response.session_id);
        for data in response.responses.iter().flat_map(|it| &it.partitions) {
            check(data.error_code)?;
            let (index, records) = (data.partition_index, data.records.as_deref());
            let batches = Batches::new(records.unwrap_or_default()).map_while(Result::ok);
            if let Some((last, _)) = batches.last() {
                positions[index as usize] = last.next_offset();
                self.order.retain(|it| *it != index);
                self.order.push(index);
            }
        }
        Ok(())
    }
}

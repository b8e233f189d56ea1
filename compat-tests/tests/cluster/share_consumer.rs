//! A share consumer that is driven request by request.

use compat_tests::cluster::Cluster;
use compat_tests::groups::coordinator;
use compat_tests::own_tools;
use compat_tests::process::eventually;
use compat_tests::raw::{
    Acknowledgement, Connection, ShareMember, SharePartition, ShareSession, code,
};

/// A member of a share group that holds the first records of a topic, whose one partition broker 1 leads.
pub(crate) struct Consumer {
    pub(crate) leader: Connection,
    session: ShareSession,
    pub(crate) partition: SharePartition,
}

impl Consumer {
    pub(crate) fn start(cluster: &Cluster, group: &str, topic: &str, settings: &str) -> Self {
        let address = cluster.address(1).unwrap();
        let configs = |words: &str| {
            let line = format!("--bootstrap-server {address} --group {group} {words}");
            let ran = own_tools::run("configs", &Vec::from_iter(line.split(' ')), b"").unwrap();
            assert_eq!(ran.status, 0, "{}{}", ran.out, ran.err);
            ran.out
        };
        configs(&format!(
            "--alter --add-config share.auto.offset.reset=earliest,{settings}"
        ));
        eventually(Cluster::PATIENCE, "the leader knows the settings", || {
            configs("--describe").contains("earliest").then_some(())
        });
        let mut member = ShareMember::new(group, "member", &[topic]);
        let partition = eventually(Cluster::PATIENCE, "an assignment", || {
            let mut coordinator = coordinator::connect(address, group).ok()?;
            member.heartbeat(&mut coordinator).unwrap();
            member.assigned.first().copied()
        });
        let mut consumer = Consumer {
            leader: cluster.connect(1).unwrap(),
            session: ShareSession::new(group, "member"),
            partition,
        };
        consumer.acquire();
        consumer
    }

    pub(crate) fn acquire(&mut self) {
        eventually(Cluster::PATIENCE, "records", || {
            let fetched = self.session.fetch(&mut self.leader, &[self.partition], &[]);
            let topics = fetched.unwrap().responses.into_iter();
            let mut partitions = topics.flat_map(|topic| topic.partitions);
            partitions.find(|partition| !partition.acquired_records.is_empty())
        });
    }

    pub(crate) fn acknowledge(&mut self, first: i64, last: i64, kind: i8) {
        self.session.is_renew = kind == Acknowledgement::RENEW;
        let range = Acknowledgement::new(self.partition, first, last, kind);
        let (reply, _) = self
            .session
            .acknowledge(&mut self.leader, &[range])
            .unwrap();
        assert_eq!(reply.responses[0].partitions[0].error_code, code::NONE);
        self.session.is_renew = false;
    }
}

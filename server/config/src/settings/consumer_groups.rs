//! Groups with the consumer protocol (KIP-848).

/// The key of a group's own session time-out.
pub(crate) const SESSION_TIMEOUT: &str = "consumer.session.timeout.ms";
/// The key of a group's own heartbeat interval.
pub(crate) const HEARTBEAT_INTERVAL: &str = "consumer.heartbeat.interval.ms";
/// The key of a group's own assignment interval.
pub(crate) const ASSIGNMENT_INTERVAL: &str = "consumer.assignment.interval.ms";

/// The broker's settings for groups with the consumer protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupConfig {
    /// Whether `group.coordinator.rebalance.protocols` names `consumer`.
    pub is_enabled: bool,
    /// `group.consumer.max.size`: members that a group may have.
    pub max_size: usize,
    /// `group.consumer.assignors`: never empty, and the first is the default.
    pub assignors: Vec<ServerAssignor>,
    /// `group.consumer.migration.policy`
    pub migration_policy: MigrationPolicy,
    /// `group.consumer.regex.refresh.interval.ms`
    pub regex_refresh_interval_ms: i64,
    /// `group.consumer.session.timeout.ms` and its bounds.
    pub session_timeout: BoundedMs,
    /// `group.consumer.heartbeat.interval.ms` and its bounds.
    pub heartbeat_interval: BoundedMs,
    /// Whether `group.consumer.heartbeat.interval.ms` is set, be it to its default.
    pub is_heartbeat_interval_set: bool,
    /// `group.consumer.assignment.interval.ms` and its bounds.
    pub assignment_interval: BoundedMs,
}

/// A time in milliseconds that a group may set for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BoundedMs {
    /// The time of a group that sets none.
    pub default: i32,
    /// The shortest that a group may set.
    pub min: i32,
    /// The longest that a group may set.
    pub max: i32,
}

/// An assignor that runs in the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerAssignor {
    /// Spreads all partitions evenly and moves few.
    Uniform,
    /// Gives each member a range of each topic.
    Range,
}

/// In which direction a group with members may change its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MigrationPolicy {
    /// In both directions.
    Bidirectional,
    /// From the classic to the consumer protocol.
    Upgrade,
    /// From the consumer to the classic protocol.
    Downgrade,
    /// In neither direction.
    Disabled,
}

/// The times in effect for one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupTiming {
    /// How long a member may be silent.
    pub session_timeout_ms: i32,
    /// How often a member sends a heartbeat.
    pub heartbeat_interval_ms: i32,
    /// Whether the broker's settings or the group's name the heartbeat interval.
    pub is_heartbeat_interval_set: bool,
    /// The shortest time between two assignments.
    pub assignment_interval_ms: i32,
}

impl GroupTiming {
    /// The times of one group, of any type. Each pair is a key that the group may set, which `group_setting` looks up, and
    /// the broker's default and bounds for it.
    pub(crate) fn of_group<'a>(
        session: (&str, BoundedMs),
        heartbeat: (&str, BoundedMs),
        assignment: (&str, BoundedMs),
        broker_sets_heartbeat: bool,
        group_setting: impl Fn(&str) -> Option<&'a str>,
    ) -> Self {
        let own = |key| group_setting(key)?.trim().parse::<i32>().ok();
        let own_heartbeat = own(heartbeat.0);
        GroupTiming {
            session_timeout_ms: session.1.in_effect(own(session.0)),
            heartbeat_interval_ms: heartbeat.1.in_effect(own_heartbeat),
            is_heartbeat_interval_set: broker_sets_heartbeat || own_heartbeat.is_some(),
            assignment_interval_ms: assignment.1.in_effect(own(assignment.0)),
        }
    }
}

impl ConsumerGroupConfig {
    /// The times of the group whose own settings `group_setting` looks up. Those are held to the broker's bounds, which
    /// may have moved since they were set.
    pub fn timing<'a>(&self, group_setting: impl Fn(&str) -> Option<&'a str>) -> GroupTiming {
        GroupTiming::of_group(
            (SESSION_TIMEOUT, self.session_timeout),
            (HEARTBEAT_INTERVAL, self.heartbeat_interval),
            (ASSIGNMENT_INTERVAL, self.assignment_interval),
            self.is_heartbeat_interval_set,
            group_setting,
        )
    }
}

impl Default for ConsumerGroupConfig {
    fn default() -> Self {
        let bounded = |default, min, max| BoundedMs { default, min, max };
        ConsumerGroupConfig {
            is_enabled: true,
            max_size: i32::MAX as usize,
            assignors: vec![ServerAssignor::Uniform, ServerAssignor::Range],
            migration_policy: MigrationPolicy::Bidirectional,
            regex_refresh_interval_ms: 600_000,
            session_timeout: bounded(45_000, 45_000, 60_000),
            heartbeat_interval: bounded(5_000, 5_000, 15_000),
            is_heartbeat_interval_set: false,
            assignment_interval: bounded(1_000, 0, 15_000),
        }
    }
}

impl BoundedMs {
    pub(crate) fn in_effect(self, own: Option<i32>) -> i32 {
        own.map_or(self.default, |ms| ms.max(self.min).min(self.max))
    }
}

impl ServerAssignor {
    /// The name by which members ask for it.
    pub fn name(self) -> &'static str {
        match self {
            ServerAssignor::Uniform => "uniform",
            ServerAssignor::Range => "range",
        }
    }
}

impl MigrationPolicy {
    /// Whether a classic group with members may take up the consumer protocol.
    pub fn allows_upgrade(self) -> bool {
        matches!(self, Self::Bidirectional | Self::Upgrade)
    }

    /// Whether a group that has only classic members left becomes a classic group.
    pub fn allows_downgrade(self) -> bool {
        matches!(self, Self::Bidirectional | Self::Downgrade)
    }
}

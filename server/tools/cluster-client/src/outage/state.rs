//! Decides which nodes to ask, and what to tell the user. It has no clock: time is counted in ticks, so that the time
//! for which a command is blocked by its output, or suspended, is not held against a node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_diagnosis::outages::{NO_CONTROLLER, Outages};
use highwater_diagnosis::{Query, transport};
use kafka_protocol::messages::DescribeClusterResponse;

pub(super) const TICK: Duration = Duration::from_millis(250);
/// How long a wait lasts before the nodes are asked.
const OVERDUE: Duration = Duration::from_millis(1500);
/// The pause between a node's answer and the next question.
const ASK_INTERVAL: Duration = Duration::from_millis(1500);
/// The same for a node of Apache Kafka, which tells no outages.
const LONG_ASK_INTERVAL: Duration = Duration::from_secs(15);
/// A node is silent if it takes this long, and [`SLOWNESS`] times as long as the first node to answer took.
const MIN_SILENCE: Duration = Duration::from_millis(2500);
const SLOWNESS: u32 = 3;
/// How often a blocked command shows that it still waits.
const REMINDER_INTERVAL: Duration = Duration::from_secs(3);

pub(super) type Address = Arc<str>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitKind {
    /// The command cannot go on without an answer.
    Blocked,
    /// A consumer has no records, which is normal. Only its own nodes are asked, and an outage is told only once.
    Idle,
}

pub(super) enum Answer {
    View(View),
    Unreachable,
    /// The node is there, but refuses the login or the request. It is not asked again.
    Refused,
}

/// The cluster as one node sees it.
#[derive(Default)]
pub(super) struct View {
    pub(super) members: BTreeMap<Address, Member>,
    /// `None` from Apache Kafka.
    pub(super) outages: Option<Outages>,
    pub(super) throttle: Duration,
}

#[derive(Clone, Copy)]
pub(super) struct Member {
    pub(super) id: i32,
    pub(super) is_fenced: bool,
}

impl View {
    pub(super) fn of(response: &DescribeClusterResponse) -> Self {
        let members = response.brokers.iter().map(|broker| {
            let member = Member {
                id: broker.broker_id.0,
                is_fenced: broker.is_fenced,
            };
            (format!("{}:{}", broker.host, broker.port).into(), member)
        });
        View {
            members: members.collect(),
            outages: transport::report_of(response)
                .ok()
                .map(|report| report.outages),
            throttle: Duration::from_millis(response.throttle_time_ms.try_into().unwrap_or(0)),
        }
    }

    fn lacks_controller(&self) -> bool {
        self.outages
            .as_ref()
            .is_some_and(|outages| outages.lacks_controller)
    }
}

#[derive(Default)]
struct Node {
    is_used: bool,
    /// When the question that is still open was asked.
    asked_at: Option<Duration>,
    next_question: Duration,
    answer: Option<Answer>,
}

#[derive(Default)]
pub(super) struct Actions {
    pub(super) ask: Vec<Address>,
    pub(super) abandon: Vec<Address>,
    pub(super) warnings: Vec<String>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) topics: BTreeSet<String>,
    pub(super) group: Option<String>,
    /// Whether the command now waits at a node without a controller.
    pub(super) lacks_controller: bool,
    now: Duration,
    last_wait: u64,
    /// Each with its start, the oldest first.
    waits: BTreeMap<u64, (WaitKind, Duration)>,
    nodes: BTreeMap<Address, Node>,
    /// How long the first answer took, including the connection and the login.
    first_delay: Option<Duration>,
    told: Vec<String>,
    told_at: Duration,
}

impl State {
    pub(super) fn begin_wait(&mut self, kind: WaitKind) -> u64 {
        self.last_wait += 1;
        self.waits.insert(self.last_wait, (kind, self.now));
        self.last_wait
    }

    pub(super) fn end_wait(&mut self, id: u64) {
        self.waits.remove(&id);
    }

    pub(super) fn add_node(&mut self, address: &Address) {
        self.nodes.entry(Arc::clone(address)).or_default();
    }

    pub(super) fn on_use(&mut self, address: &Address) {
        self.nodes.entry(Arc::clone(address)).or_default().is_used = true;
    }

    /// What to ask the nodes. If there is no room for all topics, the internal ones come first.
    pub(super) fn query(&self) -> Query {
        let internal = self.topics.iter().filter(|topic| topic.starts_with('_'));
        let topics = internal
            .chain(&self.topics)
            .take(transport::MAX_QUERY_TOPICS);
        Query {
            group: self.group.clone(),
            only_outages_of: Some(topics.cloned().collect()),
            ..Query::default()
        }
    }

    pub(super) fn on_answer(&mut self, address: &Address, answer: Answer) {
        let node = self.nodes.entry(Arc::clone(address)).or_default();
        let delay = node.asked_at.take().map(|asked_at| self.now - asked_at);
        node.next_question = match &answer {
            Answer::View(view) => {
                self.first_delay = self.first_delay.or(delay);
                let pause = match view.outages {
                    Some(_) => ASK_INTERVAL,
                    None => LONG_ASK_INTERVAL,
                };
                self.now + pause + view.throttle
            }
            Answer::Unreachable => self.now + ASK_INTERVAL,
            Answer::Refused => Duration::MAX,
        };
        node.answer = Some(answer);
    }

    pub(super) fn tick(&mut self) -> Actions {
        self.now += TICK;
        self.forget_old_answers();
        let blocked_for = self.overdue(WaitKind::Blocked);
        if blocked_for.or(self.overdue(WaitKind::Idle)).is_none() {
            self.lacks_controller = false;
            return Actions::default();
        }
        let lacks_controller = self
            .views()
            .any(|(node, view)| node.is_used && view.lacks_controller());
        self.lacks_controller = lacks_controller;
        let lost = self.nodes.iter().filter(|(address, node)| {
            self.is_silent(node) && self.member(address).is_some_and(|member| member.is_fenced)
        });
        Actions {
            abandon: lost.map(|(address, _)| Arc::clone(address)).collect(),
            ask: self.begin_questions(blocked_for.is_some()),
            warnings: self.warnings(blocked_for),
        }
    }

    /// How long the oldest wait of this kind has lasted, if that is too long.
    fn overdue(&self, wanted: WaitKind) -> Option<Duration> {
        let (_, since) = self.waits.values().find(|(kind, _)| *kind == wanted)?;
        Some(self.now - *since).filter(|waited| *waited >= OVERDUE)
    }

    /// An answer from an earlier wait says nothing about the next one.
    fn forget_old_answers(&mut self) {
        for node in self.nodes.values_mut() {
            if node.asked_at.is_none() && self.now.saturating_sub(node.next_question) > OVERDUE {
                node.answer = None;
            }
        }
    }

    /// A blocked command may wait for a node that it never talks to, such as a follower.
    fn begin_questions(&mut self, is_blocked: bool) -> Vec<Address> {
        let asks_all = is_blocked
            || self
                .nodes
                .values()
                .any(|node| node.is_used && self.is_down(node));
        let mut due = Vec::new();
        for (address, node) in &mut self.nodes {
            if (asks_all || node.is_used)
                && node.asked_at.is_none()
                && self.now >= node.next_question
            {
                node.asked_at = Some(self.now);
                due.push(Arc::clone(address));
            }
        }
        due
    }

    fn is_down(&self, node: &Node) -> bool {
        matches!(node.answer, Some(Answer::Unreachable)) || self.is_silent(node)
    }

    fn is_silent(&self, node: &Node) -> bool {
        let limit = MIN_SILENCE.max(self.first_delay.unwrap_or_default() * SLOWNESS);
        node.asked_at
            .is_some_and(|asked_at| self.now - asked_at >= limit)
    }

    fn views(&self) -> impl Iterator<Item = (&Node, &View)> {
        self.nodes.values().filter_map(|node| match &node.answer {
            Some(Answer::View(view)) if !self.is_down(node) => Some((node, view)),
            _ => None,
        })
    }

    fn newest_view(&self) -> Option<&View> {
        let views = self.views().map(|(_, view)| view);
        views.max_by_key(|view| view.outages.as_ref().map(|outages| outages.metadata_offset))
    }

    fn member(&self, address: &Address) -> Option<Member> {
        self.newest_view()?.members.get(address).copied()
    }

    /// The outages that are news, or else a reminder if one is due.
    fn warnings(&mut self, blocked_for: Option<Duration>) -> Vec<String> {
        let outages = self.outages();
        let news = outages.iter().filter(|text| !self.told.contains(text));
        let mut warnings = Vec::from_iter(news.cloned());
        let is_informed = self
            .newest_view()
            .is_some_and(|view| view.outages.is_some());
        let has_fenced = self
            .newest_view()
            .is_some_and(|view| view.members.values().any(|member| member.is_fenced));
        let is_healthy = is_informed && !has_fenced && outages.is_empty();
        if let Some(waited) =
            blocked_for.filter(|waited| *waited >= OVERDUE + MIN_SILENCE || !outages.is_empty())
            && !is_healthy
            && warnings.is_empty()
            && self.now >= self.told_at + REMINDER_INTERVAL
        {
            warnings.push(format!("Still waiting after {} s.", waited.as_secs()));
        }
        if !warnings.is_empty() {
            self.told_at = self.now;
        }
        if is_informed || !outages.is_empty() {
            self.told = outages;
        }
        warnings
    }

    /// A sentence for each outage that concerns the command, causes before their effects.
    fn outages(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        if self.lacks_controller {
            sentences.push(format!("The node that this command uses {NO_CONTROLLER}"));
        }
        let is_all_down = self.nodes.values().all(|node| self.is_down(node));
        for (address, node) in self.nodes.iter().filter(|(_, node)| self.is_down(node)) {
            sentences.extend(match self.member(address) {
                Some(Member { id, is_fenced }) if node.is_used || !is_fenced => {
                    Some(format!("Node {id} at {address} does not answer."))
                }
                None if node.is_used || is_all_down => {
                    Some(format!("There is no answer from {address} yet."))
                }
                _ => None,
            });
        }
        let outages = self.newest_view().and_then(|view| view.outages.as_ref());
        let topics = outages.into_iter().flat_map(|outages| &outages.topics);
        let own = topics
            .filter(|outage| outage.topic != GROUP_METADATA_TOPIC || outage.group == self.group);
        sentences.extend(own.map(ToString::to_string));
        sentences
    }
}

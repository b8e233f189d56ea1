//! What can happen next, as lines of a script.

use highwater_replication::state::commit::Acks;
use highwater_storage::BrokerId;

use super::controller::{ElectionKind, Wish};
use super::message::{Channel, Node, Purpose};
use super::setup::{id, number, switch};

/// One event. What cannot happen in the present state does nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// Time passes.
    Advance(i64),
    /// A producer sends a record to a broker.
    Produce(BrokerId, Acks),
    /// A consumer reads on a broker from an offset on.
    Consume(BrokerId, i64),
    /// A follower sends its next request to its leader.
    SendFetch(BrokerId),
    /// A leader sends the AlterPartition that waits.
    SendAlter(BrokerId, usize),
    /// A broker sends a heartbeat, or registers, to a controller.
    SendHeartbeat(BrokerId, usize),
    /// A broker gives up the request of a purpose: it was not answered in time.
    GiveUp(BrokerId, Purpose),
    /// A leader looks who lags.
    LagCheck(BrokerId),
    /// A leader answers produces that have waited too long.
    Expire(BrokerId),
    /// A leader does not look at parked produces any more, or does again.
    Hold(BrokerId, bool),
    /// A broker receives committed metadata: so many entries, or all.
    Metadata(BrokerId, Option<usize>),
    /// A leader deletes records before an offset.
    DeleteRecords(BrokerId, i64),
    /// The next message of a channel arrives.
    Deliver(Channel),
    /// A channel breaks.
    Lose(Channel),
    /// Messages from one node do not reach another, or do again.
    Cut(Node, Node),
    Mend(Node, Node),
    /// The process ends.
    Crash(BrokerId),
    /// The machine ends: what was not synced is lost from an offset on.
    PowerCut(BrokerId, i64),
    /// The process stops cleanly.
    Stop(BrokerId),
    /// The process wants to stop, and asks the controller first.
    WantStop(BrokerId),
    /// The process starts.
    Start(BrokerId),
    /// The process is stopped by a signal, or goes on.
    Pause(BrokerId),
    Resume(BrokerId),
    /// The disk is empty when the process starts again.
    Wipe(BrokerId),
    /// The disk is a snapshot when the process starts again, whose log ends at an offset.
    Restore(BrokerId, i64),
    /// The process is of an earlier release when it starts again, or of this one.
    Install {
        broker: BrokerId,
        is_old: bool,
    },
    /// A sync ends.
    Sync(BrokerId),
    /// `log.flush.acks.all` changes on one broker.
    SwitchSyncs(BrokerId, bool),
    /// A broker finds its disk slow, or fast again.
    SlowDisk(BrokerId, bool),
    /// No append fits on the disk any more.
    FillDisk(BrokerId),
    /// The disk gets a little more room: first for a follower's appends, and then for everything.
    FreeDisk(BrokerId),
    /// A controller is elected.
    ElectController(usize),
    /// A controller hears that another one was elected.
    Depose(usize),
    /// A controller's entry is committed.
    Commit(usize),
    /// A controller is asked for something.
    Ask(usize, Wish),
}

impl Step {
    /// Reads what a controller is asked for; `None` when it is something else.
    pub(crate) fn parse_wish(text: &str) -> Result<Option<Wish>, String> {
        let words: Vec<&str> = text.split_whitespace().collect();
        Ok(Some(match words.as_slice() {
            ["session-check"] => Wish::SessionCheck,
            ["fence", broker] => Wish::Fence(id(broker)?),
            ["unclean-check"] => Wish::UncleanCheck,
            ["disk-check"] => Wish::DiskCheck,
            ["recover"] => Wish::Recover,
            ["elect-preferred"] => Wish::Elect(ElectionKind::Preferred),
            ["elect-unclean"] => Wish::Elect(ElectionKind::Unclean),
            ["reassign", replicas] => {
                let replicas = replicas.split(',').map(number);
                Wish::Reassign(Some(replicas.collect::<Result<Vec<i32>, _>>()?))
            }
            ["cancel-reassignment"] => Wish::Reassign(None),
            ["configure", setting] => {
                let unclear = || format!("{setting} is not key=value");
                let (key, value) = setting.split_once('=').ok_or_else(unclear)?;
                Wish::Configure(key.to_owned(), value.to_owned())
            }
            _ => return Ok(None),
        }))
    }

    /// Reads a line. A controller that is not named is `C1`.
    pub(crate) fn parse(line: &str) -> Result<Self, String> {
        let mut words: Vec<&str> = line.split_whitespace().collect();
        let verb = if words.is_empty() {
            return Err("an empty line".to_owned());
        } else {
            words.remove(0)
        };
        let controller = |index: usize| {
            let text = words.get(index).copied().unwrap_or("C1");
            text.strip_prefix('C')
                .map_or_else(|| Err(format!("{text} is no controller")), number)
        };
        let word = |index: usize| {
            let missing = || format!("{line}: something is missing");
            words.get(index).copied().ok_or_else(missing)
        };
        let broker = || id(word(0)?);
        let value = |index: usize, key: &str| {
            let unclear = || format!("{line}: no {key}=");
            word(index)?
                .strip_prefix(key)
                .and_then(|rest| rest.strip_prefix('='))
                .ok_or_else(unclear)
        };
        Ok(match verb {
            "advance" => Self::Advance(number(word(0)?)?),
            "produce" => {
                let acks = match value(1, "acks")? {
                    "all" => Acks::All,
                    "1" => Acks::Leader,
                    "0" => Acks::None,
                    other => return Err(format!("acks={other}")),
                };
                Self::Produce(broker()?, acks)
            }
            "consume" => Self::Consume(broker()?, number(word(2)?)?),
            "send-fetch" => Self::SendFetch(broker()?),
            "send-alter" => Self::SendAlter(broker()?, controller(1)?),
            "send-heartbeat" => Self::SendHeartbeat(broker()?, controller(1)?),
            "give-up" => Self::GiveUp(broker()?, purpose(word(1)?)?),
            "lag-check" => Self::LagCheck(broker()?),
            "expire" => Self::Expire(broker()?),
            "hold" => Self::Hold(broker()?, true),
            "release" => Self::Hold(broker()?, false),
            "metadata" => {
                let count = words.get(1).map(|count| number(count)).transpose()?;
                Self::Metadata(broker()?, count)
            }
            "delete-records" => Self::DeleteRecords(broker()?, number(word(2)?)?),
            "deliver" => Self::Deliver(channel(&words)?),
            "lose" => Self::Lose(channel(&words)?),
            "cut" | "mend" => {
                let (from, to) = ends(word(0)?)?;
                match verb {
                    "cut" => Self::Cut(from, to),
                    _ => Self::Mend(from, to),
                }
            }
            "crash" => Self::Crash(broker()?),
            "power-cut" => Self::PowerCut(broker()?, number(value(1, "keep")?)?),
            "stop" => Self::Stop(broker()?),
            "want-stop" => Self::WantStop(broker()?),
            "start" => Self::Start(broker()?),
            "pause" => Self::Pause(broker()?),
            "resume" => Self::Resume(broker()?),
            "wipe" => Self::Wipe(broker()?),
            "restore" => Self::Restore(broker()?, number(value(1, "keep")?)?),
            "downgrade" | "upgrade" => Self::Install {
                broker: broker()?,
                is_old: verb == "downgrade",
            },
            "sync" => Self::Sync(broker()?),
            "syncs" => Self::SwitchSyncs(broker()?, switch(word(1)?)?),
            "slow-disk" | "fast-disk" => Self::SlowDisk(broker()?, verb == "slow-disk"),
            "fill-disk" => Self::FillDisk(broker()?),
            "free-disk" => Self::FreeDisk(broker()?),
            "elect" => Self::ElectController(controller(0)?),
            "depose" => Self::Depose(controller(0)?),
            "commit" => Self::Commit(controller(0)?),
            other => return Err(format!("unknown step {other}")),
        })
    }
}

fn purpose(word: &str) -> Result<Purpose, String> {
    match word {
        "fetch" => Ok(Purpose::Fetch),
        "alter" => Ok(Purpose::Alter),
        "heartbeat" => Ok(Purpose::Heartbeat),
        _ => Err(format!("{word} is no purpose")),
    }
}

fn node(word: &str) -> Result<Node, String> {
    match word.strip_prefix('C') {
        Some(controller) => number(controller).map(Node::Controller),
        None => id(word).map(Node::Broker),
    }
}

fn ends(word: &str) -> Result<(Node, Node), String> {
    let (from, to) = word
        .split_once("->")
        .ok_or_else(|| format!("{word} is not A->B"))?;
    Ok((node(from)?, node(to)?))
}

/// Reads `fetch 2->1 #7`. Without a number it is connection 0, which stands for the latest one.
fn channel(words: &[&str]) -> Result<Channel, String> {
    let [first, second, rest @ ..] = words else {
        return Err("a channel is PURPOSE A->B #N".to_owned());
    };
    let (from, to) = ends(second)?;
    let connection = match rest {
        [] => 0,
        [text, ..] => number(text.trim_start_matches('#'))?,
    };
    Ok(Channel {
        purpose: purpose(first)?,
        from,
        to,
        connection,
    })
}

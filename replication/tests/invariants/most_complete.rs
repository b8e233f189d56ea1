use super::registered;
use crate::model::broker::Broker;
use crate::model::controller::RECOVERY_TIMEOUT_MS;
use crate::model::metadata::partition;
use crate::model::world::World;

/// If the latest metadata entry is an unclean recovery, no replica has more of the committed records than the new leader.
/// One without a session is left out after the time limit, or if the topic allows unclean elections. An election that an
/// operator asks for waits for nobody.
pub(super) fn check(world: &World, leaderless_since_ms: Option<i64>) -> Result<(), String> {
    let history = &world.history;
    if !history.is_loss_open || !world.setup.reports || world.unclean_was_asked {
        return Ok(());
    }
    let before = partition(world.metadata.image(world.metadata.len() - 1));
    let after = partition(world.metadata.latest());
    let is_recovery = Some(before.leader_epoch) < history.unclean_epoch;
    let leader = after.leader.and_then(|id| registered(world, id));
    let Some(leader) = leader.filter(|_| is_recovery) else {
        return Ok(());
    };
    let kept = |broker: &Broker| {
        let committed = (0..).zip(&history.committed);
        committed
            .filter(|(offset, record)| broker.log.get(*offset) == Some(**record))
            .count()
    };
    let has_waited =
        leaderless_since_ms.is_some_and(|since_ms| world.now_ms - since_ms >= RECOVERY_TIMEOUT_MS);
    let awaits_all = !has_waited && !world.allows_unclean();
    let is_running = |id| registered(world, id).is_some() && world.has_session(id);
    let awaited = before
        .replicas
        .iter()
        .filter(|id| awaits_all || is_running(**id));
    match awaited
        .map(|id| &world.brokers[id])
        .find(|other| kept(other) > kept(leader))
    {
        Some(other) => Err(format!(
            "broker {} is elected with {} committed records, but broker {} has {}",
            leader.id,
            kept(leader),
            other.id,
            kept(other)
        )),
        None => Ok(()),
    }
}

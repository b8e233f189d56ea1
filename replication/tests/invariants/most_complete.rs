use super::registered;
use crate::model::broker::Broker;
use crate::model::metadata::partition;
use crate::model::world::World;

/// If the latest metadata entry is an unclean recovery, no replica whose broker has a session has more of the committed
/// records than the new leader. An election that an operator asks for waits for nobody, and is left out.
pub(super) fn check(world: &World) -> Result<(), String> {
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
    let mut running = after
        .replicas
        .iter()
        .filter_map(|id| registered(world, *id));
    match running.find(|other| world.has_session(other.id) && kept(other) > kept(leader)) {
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

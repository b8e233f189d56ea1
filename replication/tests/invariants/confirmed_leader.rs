use super::Invariant;
use crate::model::world::World;

/// A leader that its followers confirm has had no successor for long. Any passing of time counts as long.
#[derive(Debug)]
pub(super) struct ConfirmedLeader;

impl Invariant for ConfirmedLeader {
    fn name(&self) -> &'static str {
        "confirmed leader"
    }

    fn is_about_loss(&self) -> bool {
        true
    }

    fn check(&self, world: &World) -> Result<(), String> {
        let history = &world.history;
        for (id, broker) in &world.brokers {
            let Some(leader) = broker.leading().filter(|_| broker.is_confirmed(world)) else {
                continue;
            };
            let own = leader.leader_epoch();
            let mut later = history
                .led_since_ms
                .iter()
                .filter(|(epoch, _)| **epoch > own);
            if !history.is_void(own)
                && let Some((epoch, _)) = later.find(|(_, since_ms)| **since_ms < world.now_ms)
            {
                return Err(format!(
                    "broker {id} is confirmed in leader epoch {own}, although {epoch} began long ago"
                ));
            }
        }
        Ok(())
    }
}

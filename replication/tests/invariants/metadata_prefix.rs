use std::sync::Arc;

use super::Invariant;
use crate::model::world::World;

/// What a broker acts on is committed metadata: one of the clusters that the metadata log made.
#[derive(Debug)]
pub(super) struct MetadataPrefix;

impl Invariant for MetadataPrefix {
    fn name(&self) -> &'static str {
        "metadata prefix"
    }

    fn check(&self, world: &World) -> Result<(), String> {
        for broker in world.brokers.values() {
            let Some(image) = broker.image() else {
                continue;
            };
            let images = world.metadata.images();
            if !images
                .iter()
                .rev()
                .any(|committed| Arc::ptr_eq(committed, image))
            {
                return Err(format!(
                    "broker {} acts on metadata up to {} that is not committed",
                    broker.id,
                    image.offset()
                ));
            }
        }
        Ok(())
    }
}

//! The notice of a broker that has ACLs in its metadata and no authorizer.

use std::path::Path;

use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::inert::InertKind;
use parking_lot::Mutex;

use super::{MetadataError, MetadataSubscriber};

/// For a broker without an authorizer: says once that the cluster's ACLs have no effect on it.
#[derive(Debug, Default)]
pub struct InertNotices {
    is_logged: bool,
}

impl InertNotices {
    /// Looks at a new image; returns the kinds that were logged now.
    pub fn on_image(&mut self, image: &ClusterImage) -> Vec<InertKind> {
        if self.is_logged || image.acls().is_empty() {
            return Vec::new();
        }
        self.is_logged = true;
        tracing::error!(
            "the cluster has access control lists, and this broker does not check them: EVERYBODY who reaches its \
             listeners may do everything. Set \
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        );
        vec![InertKind::AccessControlEntry]
    }

    /// Looks at `image` now, and at each later one.
    pub fn subscriber(image: &ClusterImage) -> MetadataSubscriber {
        let mut notices = Self::default();
        notices.on_image(image);
        let notices = Mutex::new(notices);
        Box::new(move |image, _| drop(notices.lock().on_image(image)))
    }
}

/// Refuses to be the controller of a cluster whose rules this release does not keep.
///
/// # Errors
/// None: a controller keeps ACLs, quotas, SCRAM users and delegation tokens.
#[deprecated(note = "a controller runs with every kind of metadata")]
pub fn refuse_inert(_image: &ClusterImage, _dir: &Path) -> Result<(), MetadataError> {
    Ok(())
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::records::{AccessControlEntryRecord, ClientQuotaRecord};

    use super::*;

    #[test]
    fn only_acls_are_reported_and_only_once() {
        let mut notices = InertNotices::default();
        let quota = ClientQuotaRecord::default().into();
        let (image, _) = ClusterImage::empty("c")
            .apply(&[quota], 0, 1)
            .expect("it fits");
        assert_eq!(notices.on_image(&image), []);
        let entry = AccessControlEntryRecord::default().into();
        let (image, _) = image.apply(&[entry], 1, 1).expect("it fits");
        assert_eq!(notices.on_image(&image), [InertKind::AccessControlEntry]);
        assert_eq!(notices.on_image(&image), []);
    }
}

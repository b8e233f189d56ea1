//! The notice of a broker that has ACLs in its metadata and no authorizer.

use std::sync::Once;

use highwater_replication::cluster::ClusterImage;

use super::MetadataSubscriber;

/// For a broker without an authorizer: says once that the cluster's ACLs have no effect on it. Looks at `image` now,
/// and the subscriber at each later one.
pub fn notice_unchecked_acls(image: &ClusterImage) -> MetadataSubscriber {
    let look = once_with_acls(|| {
        tracing::error!(
            "the cluster has access control lists, and this broker does not check them: EVERYBODY who reaches its \
             listeners may do everything. Set \
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        );
    });
    look(image);
    Box::new(move |image, _| look(image))
}

/// A function that calls `notice` for the first image with ACLs that it is given.
fn once_with_acls(notice: impl Fn()) -> impl Fn(&ClusterImage) {
    let once = Once::new();
    move |image| {
        if !image.acls().is_empty() {
            once.call_once(&notice);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use highwater_replication::cluster::records::{AccessControlEntryRecord, ClientQuotaRecord};

    use super::*;

    #[test]
    fn only_acls_are_reported_and_only_once() {
        let notices = Cell::new(0);
        let look = once_with_acls(|| notices.set(notices.get() + 1));
        let quota = ClientQuotaRecord::default().into();
        let (image, _) = ClusterImage::empty("c")
            .apply(&[quota], 0, 1)
            .expect("it fits");
        look(&image);
        assert_eq!(notices.get(), 0);
        let entry = AccessControlEntryRecord::default().into();
        let (image, _) = image.apply(&[entry], 1, 1).expect("it fits");
        for _ in 0..2 {
            look(&image);
            assert_eq!(notices.get(), 1);
        }
    }
}

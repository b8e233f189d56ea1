//! A bounded list of connections, which outlasts their end.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use highwater_diagnosis::Client;
use tokio::time::Instant;

use super::report::is_recent;

const CAPACITY: usize = 512;

pub(super) trait Listed {
    /// The most that one takes, without its cursors and the names of its client.
    const BYTES: usize;

    fn client(&self) -> &Client;

    fn closed_at(&self) -> Option<Instant>;
}

pub(super) struct List<T> {
    /// Oldest first.
    all: VecDeque<Arc<T>>,
    /// The latest that were displaced while they were open.
    displaced: VecDeque<Weak<T>>,
    /// The latest end of a connection that was forgotten for lack of room.
    forgotten_end: Option<Instant>,
}

impl<T> Default for List<T> {
    fn default() -> Self {
        Self {
            all: VecDeque::new(),
            displaced: VecDeque::new(),
            forgotten_end: None,
        }
    }
}

impl<T: Listed> List<T> {
    pub(super) fn add(&mut self, new: &Arc<T>) {
        if self.all.len() == CAPACITY {
            self.make_room(new.client());
        }
        self.all.push_back(Arc::clone(new));
    }

    /// Forgets the oldest closed connections, many at once so that this runs rarely, or else one open connection. A
    /// client that has half of the list displaces only its own.
    fn make_room(&mut self, client: &Client) {
        let floods = self.all.iter().filter(|it| it.client() == client).count() > CAPACITY / 2;
        let may_go = |old: &T| !floods || old.client() == client;
        let mut wanted = CAPACITY / 4;
        self.all.retain(|old| {
            let goes = wanted > 0 && old.closed_at().is_some() && may_go(old);
            if goes {
                wanted -= 1;
                self.forgotten_end = self.forgotten_end.max(old.closed_at());
            }
            !goes
        });
        if self.all.len() == CAPACITY {
            let oldest = self.all.iter().position(|old| may_go(old));
            let old = self.all.remove(oldest.unwrap_or(0));
            self.displaced.truncate(CAPACITY - 1);
            if let Some(old) = old {
                self.displaced.push_front(Arc::downgrade(&old));
            }
        }
    }

    /// Those that are open or were lately, oldest first.
    pub(super) fn recent(&mut self) -> Vec<Arc<T>> {
        self.all.retain(|it| it.closed_at().is_none_or(is_recent));
        self.all.iter().cloned().collect()
    }

    /// Forgets the connections that ended long ago, and returns the memory of the others.
    pub(super) fn sweep(&mut self) -> usize {
        self.all
            .retain(|listed| listed.closed_at().is_none_or(is_recent));
        self.displaced
            .retain(|displaced| displaced.strong_count() > 0);
        let clients = self.all.iter().map(|listed| listed.client());
        let names = clients.map(|client| client.host.len() + client.user.len() + client.id.len());
        (self.all.len() + self.displaced.len()) * T::BYTES + names.sum::<usize>()
    }

    /// Forgets closed connections, oldest first, for as long as memory `is_short`.
    pub(super) fn forget_closed(&mut self, is_short: impl Fn() -> bool) {
        while is_short()
            && let Some(oldest) = self.all.iter().position(|old| old.closed_at().is_some())
        {
            let closed_at = self.all.remove(oldest).and_then(|old| old.closed_at());
            self.forgotten_end = self.forgotten_end.max(closed_at);
        }
    }

    /// Whether a connection that was open lately has been forgotten.
    pub(super) fn lacks_closed(&self) -> bool {
        self.forgotten_end.is_some_and(is_recent)
    }

    /// The open connections that are missing. Only its session still refers to each.
    pub(super) fn missing(&self) -> Vec<Arc<T>> {
        let unlisted = self.displaced.iter().filter(|it| it.strong_count() == 1);
        let unlisted = unlisted.filter_map(Weak::upgrade);
        unlisted.filter(|it| it.closed_at().is_none()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::readers::Connection;

    #[test]
    fn closed_connections_are_missed_once_they_have_made_room() {
        let mut list = List::default();
        for count in 1..=CAPACITY + 1 {
            let connection = Connection::default();
            connection.closed_at.get_or_init(highwater_host::clock::now);
            list.add(&Arc::new(connection));
            assert_eq!(list.lacks_closed(), count > CAPACITY);
        }
    }

    #[test]
    fn a_flood_displaces_no_other_client_and_is_missed_only_while_it_lasts() {
        let of = |id: &str| {
            let mut connection = Connection::default();
            connection.client.id = id.to_owned();
            Arc::new(connection)
        };
        let mut list = List::default();
        list.add(&of("quiet"));
        let sessions = Vec::from_iter((0..2 * CAPACITY).map(|_| of("loud")));
        sessions.iter().for_each(|it| list.add(it));
        assert_eq!(
            (list.all.len(), &*list.all[0].client.id),
            (CAPACITY, "quiet")
        );
        assert!(!list.missing().is_empty());
        drop(sessions);
        assert!(list.missing().is_empty());
    }
}

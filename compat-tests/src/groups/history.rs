//! What members say, in the order in which they said it, and what must never be among it.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail, ensure};

/// A topic's name and the index of one of its partitions.
pub type Partition = (String, i32);

#[derive(Debug, Default)]
pub(super) struct Member {
    /// With the highest commit that was acknowledged when it got each.
    owned: BTreeMap<Partition, i64>,
    /// Those of its partitions from which it has read nothing since it got them.
    pub(super) unread: BTreeSet<Partition>,
    /// It may lose its partitions without knowing: it hangs, or has crashed.
    may_hang: bool,
    /// It may tell the coordinator that it has nothing while it takes up its first partitions.
    pub(super) may_disown: bool,
    pub(super) has_left: bool,
    pub(super) commits: usize,
    /// How often it got or released a partition.
    pub(super) changes: usize,
}

impl Member {
    fn is_excused(&self) -> bool {
        self.may_hang || self.may_disown
    }

    pub(super) fn owned(&self) -> BTreeSet<Partition> {
        self.owned.keys().cloned().collect()
    }
}

#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) members: BTreeMap<String, Member>,
    /// The highest acknowledged commits.
    pub(super) committed: BTreeMap<Partition, i64>,
    /// Values by offset.
    pub(super) read: BTreeMap<Partition, BTreeMap<i64, String>>,
}

impl History {
    pub(super) fn member(&mut self, name: &str) -> &mut Member {
        self.members.entry(name.to_owned()).or_default()
    }

    pub(super) fn excuse(&mut self, name: &str) {
        self.member(name).may_hang = true;
    }

    /// Takes the next line. It is an error if that gives a partition a second owner, or shows a member that failed,
    /// reads what it does not own, or reads again what was committed before it got the partition.
    pub(super) fn add(&mut self, line: &str) -> Result<()> {
        let words: Vec<&str> = line.split(' ').collect();
        let (name, event, partition, rest) = match words[..] {
            [name, "left"] => {
                let member = self.member(name);
                member.has_left = true;
                member.owned.clear();
                member.unread.clear();
                return Ok(());
            }
            [name, "failed", ..] => bail!("{name} has failed"),
            [name, event, topic, index, ref rest @ ..] => {
                (name, event, (topic.to_owned(), index.parse()?), rest)
            }
            _ => bail!("this is no event"),
        };
        match (event, rest) {
            ("assigned", []) => self.assign(name, partition)?,
            ("released", []) => {
                let member = self.member(name);
                member.changes += 1;
                member.owned.remove(&partition);
                member.unread.remove(&partition);
            }
            ("read", [offset, value]) => self.read(name, partition, offset.parse()?, value)?,
            ("committed", [offset]) => {
                self.member(name).commits += 1;
                let highest = self.committed.entry(partition).or_default();
                *highest = offset.parse::<i64>()?.max(*highest);
            }
            _ => bail!("this is no event"),
        }
        Ok(())
    }

    fn assign(&mut self, name: &str, partition: Partition) -> Result<()> {
        if !self.member(name).is_excused() {
            for (other, member) in &self.members {
                let is_owner = !member.is_excused() && member.owned.contains_key(&partition);
                ensure!(other == name || !is_owner, "{other} still owns it");
            }
        }
        let committed = self.committed.get(&partition).copied().unwrap_or(0);
        let member = self.member(name);
        member.changes += 1;
        member.unread.insert(partition.clone());
        member.owned.entry(partition).or_insert(committed);
        Ok(())
    }

    fn read(&mut self, name: &str, partition: Partition, offset: i64, value: &str) -> Result<()> {
        let member = self.member(name);
        if !member.is_excused() {
            let committed = member
                .owned
                .get(&partition)
                .context("it is not the owner")?;
            ensure!(offset >= *committed, "the commit of {committed} is lost");
        }
        member.unread.remove(&partition);
        let values = self.read.entry(partition).or_default();
        values.insert(offset, value.to_owned());
        Ok(())
    }

    /// The first of these records that nobody has read.
    pub(super) fn first_unread<'a>(
        &self,
        records: &'a BTreeSet<(Partition, i64)>,
    ) -> Option<&'a (Partition, i64)> {
        records.iter().find(|(partition, offset)| {
            let values = self.read.get(partition);
            !values.is_some_and(|values| values.contains_key(offset))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first complaint about lines that are separated by commas.
    fn complaint(excused: &[&str], lines: &str) -> Option<String> {
        let mut history = History::default();
        excused.iter().for_each(|name| history.excuse(name));
        let outcome = lines.split(", ").try_for_each(|line| history.add(line));
        outcome.err().map(|error| error.to_string())
    }

    #[test]
    fn a_partition_has_one_owner_unless_that_one_hangs() {
        let handed_over = "a assigned t 0, b assigned t 1, a released t 0, b assigned t 0";
        assert_eq!(complaint(&[], handed_over), None);
        let taken = "a assigned t 0, b assigned t 0";
        assert_eq!(complaint(&[], taken).unwrap(), "a still owns it");
        assert_eq!(complaint(&["a"], taken), None);
    }

    #[test]
    fn only_the_owner_reads() {
        let late = "a assigned t 0, a released t 0, a read t 0 0 v";
        assert_eq!(complaint(&[], late).unwrap(), "it is not the owner");
    }

    #[test]
    fn a_new_owner_begins_at_the_acknowledged_commit() {
        let begins_at = |offset| {
            let before = "a assigned t 0, a committed t 0 5, a left, b assigned t 0";
            complaint(&[], &format!("{before}, b read t 0 {offset} v"))
        };
        assert_eq!(begins_at(5), None);
        assert_eq!(begins_at(4).unwrap(), "the commit of 5 is lost");
    }

    #[test]
    fn a_partition_is_unread_until_its_new_owner_reads_or_releases_it() {
        let mut history = History::default();
        let before = "a assigned t 0, a read t 0 0 v, a released t 0";
        let after =
            "b assigned t 0, b assigned t 1, b assigned t 2, b read t 1 0 v, b released t 2";
        for line in before.split(", ").chain(after.split(", ")) {
            history.add(line).unwrap();
        }
        assert_eq!(history.member("b").unread, [("t".to_owned(), 0)].into());
    }

    #[test]
    fn a_failure_is_not_excused() {
        let failed = complaint(&["a"], "a failed with an exception");
        assert_eq!(failed.unwrap(), "a has failed");
    }

    #[test]
    fn a_skipped_record_is_found() {
        let mut history = History::default();
        for line in ["a assigned t 0", "a read t 0 0 v", "a read t 0 2 v"] {
            history.add(line).unwrap();
        }
        let record = |offset| (("t".to_owned(), 0), offset);
        assert_eq!(history.first_unread(&[0, 2].map(record).into()), None);
        let all = [0, 1, 2].map(record).into();
        assert_eq!(history.first_unread(&all), Some(&record(1)));
    }
}

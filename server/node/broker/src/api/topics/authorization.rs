//! What the requests that change topics share: taking out the topics that the client may not change.

use std::collections::HashMap;
use std::hash::Hash;

use highwater_controller::authorizer::Authorizer;

/// Removes the entries that `refusal` has an answer for, and returns those answers. Entries with the same key stay
/// unjudged: the controller's rules refuse them as duplicates, whoever asks and whatever exists.
pub(super) fn take_denied<Entry, Key: Eq + Hash, Answer>(
    authorizer: &Authorizer,
    entries: &mut Vec<Entry>,
    key: impl Fn(&Entry) -> Key,
    refusal: impl Fn(&Entry) -> Option<Answer>,
) -> Vec<Answer> {
    let mut denied = Vec::new();
    if !authorizer.is_enabled() {
        return denied;
    }
    let mut times: HashMap<Key, usize> = HashMap::new();
    for entry in entries.iter() {
        *times.entry(key(entry)).or_default() += 1;
    }
    entries.retain(|entry| {
        let answer = (times[&key(entry)] == 1).then(|| refusal(entry)).flatten();
        let stays = answer.is_none();
        denied.extend(answer);
        stays
    });
    denied
}

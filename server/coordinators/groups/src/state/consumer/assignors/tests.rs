use fastrand::Rng;

use super::*;

fn topics(sizes: &[(u128, i32)]) -> Arc<Topics> {
    let topic = |(id, size): &(u128, i32)| (Uuid::from_u128(*id), *size);
    Arc::new(sizes.iter().map(topic).collect())
}

/// Checks that every subscribed partition goes to exactly one subscriber.
fn targets(
    assignor: ServerAssignor,
    of: &[Arc<Topics>],
    previous: &[Partitions],
) -> Vec<Partitions> {
    let none = Partitions::new();
    let members = of.iter().enumerate().map(|(place, topics)| Subscriber {
        instance_id: None,
        topics: topics.clone(),
        previous: previous.get(place).unwrap_or(&none),
    });
    let targets = assign(assignor, &Vec::from_iter(members));
    let subscribed = of.iter().flat_map(|topics| topics.iter());
    let all = subscribed.flat_map(|(id, size)| (0..*size).map(|index| (*id, index)));
    let mut given = Vec::from_iter(targets.iter().flatten().copied());
    given.sort_unstable();
    assert_eq!(given, Vec::from_iter(Partitions::from_iter(all)));
    for (topics, target) in of.iter().zip(&targets) {
        assert!(target.iter().all(|(id, _)| topics.contains_key(id)));
    }
    targets
}

fn moved(before: &[Partitions], after: &[Partitions]) -> usize {
    let lost = |(before, after): (&Partitions, _)| before.difference(after).count();
    before.iter().zip(after).map(lost).sum()
}

#[test]
fn range_co_partitions_topics_and_puts_static_members_first() {
    let (both, none) = (topics(&[(1, 5), (2, 5)]), Partitions::new());
    let members = [None, Some("z"), Some("y")].map(|instance_id| Subscriber {
        instance_id,
        topics: both.clone(),
        previous: &none,
    });
    let targets = assign(ServerAssignor::Range, &members).into_iter();
    let indexes = targets.map(|target| Vec::from_iter(target.into_iter().map(|p| p.1)));
    let expected = [vec![4, 4], vec![2, 3, 2, 3], vec![0, 1, 0, 1]];
    assert_eq!(Vec::from_iter(indexes), expected);
}

#[test]
fn uniform_moves_only_the_share_of_a_member_that_comes_or_goes() {
    let all = topics(&[(1, 17), (2, 6)]);
    let mut before = Vec::new();
    for members in (1..30).chain((1..29).rev()) {
        let after = targets(
            ServerAssignor::Uniform,
            &vec![all.clone(); members],
            &before,
        );
        let share = 23 / members;
        assert!(
            after
                .iter()
                .all(|target| (share..=share + 1).contains(&target.len()))
        );
        let has_grown = members > before.len() && members > 1;
        assert_eq!(moved(&before, &after), if has_grown { share } else { 0 });
        before = after;
    }
}

#[test]
fn uniform_balances_any_subscriptions_and_then_moves_nothing() {
    for seed in 0..500 {
        let mut random = Rng::with_seed(seed);
        let sizes = Vec::from_iter((0..random.u128(1..6)).map(|id| (id, random.i32(1..25))));
        let mut previous = Vec::new();
        for _ in 0..4 {
            let members = Vec::from_iter((0..random.usize(1..9)).map(|_| {
                topics(&Vec::from_iter(
                    sizes.iter().copied().filter(|_| random.u8(..3) > 0),
                ))
            }));
            targets(ServerAssignor::Range, &members, &previous);
            previous = targets(ServerAssignor::Uniform, &members, &previous);
            for (topics, target) in members.iter().zip(&previous) {
                let mut fuller = previous
                    .iter()
                    .filter(|other| other.len() > target.len() + 1);
                let could_give =
                    |other: &Partitions| other.iter().any(|p| topics.contains_key(&p.0));
                assert!(!fuller.any(could_give), "seed {seed}");
            }
            assert_eq!(
                targets(ServerAssignor::Uniform, &members, &previous),
                previous
            );
        }
    }
}

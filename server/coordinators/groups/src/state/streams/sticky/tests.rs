use super::*;

type Subtopologies = BTreeMap<SubtopologyId, ConfiguredSubtopology>;

#[derive(Clone, Debug, Default)]
struct Member {
    process_id: String,
    target: Assigned,
    offsets: TaskOffsets,
}

fn subtopologies(parts: impl IntoIterator<Item = (i32, bool)>) -> Subtopologies {
    let parts = parts.into_iter().enumerate();
    parts
        .map(|(id, (tasks, is_stateful))| {
            (
                id.to_string().into(),
                ConfiguredSubtopology { tasks, is_stateful },
            )
        })
        .collect()
}

fn member(process: impl ToString) -> Member {
    Member {
        process_id: process.to_string(),
        ..Member::default()
    }
}

fn task(partition: i32) -> TaskId {
    ("0".into(), partition)
}

/// Gives the members their next targets, and checks what must hold for any.
fn reassign(parts: &Subtopologies, members: &mut [Member], replicas: i32) {
    let candidates = members.iter().map(|member| Candidate {
        process_id: &member.process_id,
        active: &member.target.active,
        standby: &member.target.standby,
        offsets: &member.offsets,
    });
    let targets = assign(parts, &Vec::from_iter(candidates), replicas);
    assert_eq!(targets.len(), members.len());
    let mut roles: BTreeMap<&TaskId, (usize, usize)> = BTreeMap::new();
    let mut in_process = BTreeSet::new();
    for (member, Assigned { active, standby }) in members.iter().zip(&targets) {
        active
            .iter()
            .for_each(|task| roles.entry(task).or_default().0 += 1);
        standby
            .iter()
            .for_each(|task| roles.entry(task).or_default().1 += 1);
        for task in active.iter().chain(standby) {
            assert!(
                in_process.insert((&member.process_id, task)),
                "{task:?} twice"
            );
        }
    }
    let processes = BTreeSet::from_iter(members.iter().map(|member| &member.process_id));
    let standbys = (replicas as usize).min(processes.len() - 1);
    for (id, part) in parts {
        for partition in 0..part.tasks {
            let expected = (1, standbys * usize::from(part.is_stateful));
            assert_eq!(roles.remove(&(Arc::clone(id), partition)), Some(expected));
        }
    }
    assert!(roles.is_empty(), "{roles:?}");
    let counts = BTreeSet::from_iter(targets.iter().map(|target| target.active.len()));
    assert!(counts.last() <= counts.first().map(|least| least + 1).as_ref());
    for (member, target) in members.iter_mut().zip(targets) {
        member.target = target;
    }
}

#[test]
fn a_group_without_members_gets_nothing() {
    assert_eq!(assign(&subtopologies([(2, true)]), &[], 1), []);
}

#[test]
fn each_subtopology_is_spread_over_the_processes() {
    let mut members = ["a", "a", "b", "b"].map(member);
    reassign(&subtopologies([(2, true), (2, false)]), &mut members, 0);
    let tasks = members.map(|member| member.target.active.first().cloned().expect("a task"));
    assert_eq!(tasks.map(|(_, partition)| partition), [0, 0, 1, 1]);
}

#[test]
fn the_tasks_of_a_member_that_left_go_to_their_standbys() {
    let parts = subtopologies([(6, true)]);
    let mut members = ["a", "b", "c"].map(member);
    let held = [([0, 1], [2, 4]), ([2, 3], [0, 5]), ([4, 5], [1, 3])];
    for (member, (active, standby)) in members.iter_mut().zip(held) {
        member.target.active = active.map(task).into();
        member.target.standby = standby.map(task).into();
    }
    let before = members.clone().map(|member| member.target);
    reassign(&parts, &mut members, 1);
    assert_eq!(members.clone().map(|member| member.target), before);
    reassign(&parts, &mut members[1..], 1);
    assert_eq!(members[1].target.active, [0, 2, 3].map(task).into());
    assert_eq!(members[2].target.active, [1, 4, 5].map(task).into());
}

#[test]
fn a_member_keeps_the_task_that_it_gives_up_as_a_standby() {
    let mut members = ["a", "b", "c"].map(member);
    let parts = subtopologies([(3, true)]);
    members[0].target.active = [0].map(task).into();
    members[2].target.active = [1, 2].map(task).into();
    reassign(&parts, &mut members, 1);
    assert_eq!(members[1].target.active, [task(2)].into());
    assert_eq!(members[2].target.standby, [task(2)].into());
}

#[test]
fn after_a_restart_tasks_go_where_most_of_their_state_is() {
    let mut members = ["a", "b"].map(member);
    members[0].offsets = [(task(0), 5), (task(1), 90), (task(-1), 1), (task(2), 1)].into();
    members[1].offsets = [(task(0), 70), (task(1), 3), (("gone".into(), 0), 1)].into();
    reassign(&subtopologies([(2, true)]), &mut members, 0);
    assert_eq!(members[0].target.active, [task(1)].into());
}

#[test]
fn random_changes_move_no_more_active_tasks_than_balance_needs() {
    for seed in 0..150 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut parts = Subtopologies::new();
        let mut members = vec![member(0)];
        for _ in 0..20 {
            match random.u8(..8) {
                0 | 1 => {
                    parts = subtopologies(
                        (0..random.u8(..4)).map(|_| (random.i32(1..9), random.bool())),
                    )
                }
                2 if members.len() > 1 => drop(members.remove(random.usize(..members.len()))),
                3 => members[0].process_id = random.u8(..4).to_string(),
                4 => members[0]
                    .offsets
                    .extend([(task(random.i32(0..9)), random.i64(..))]),
                _ => members.insert(random.usize(..=members.len()), member(random.u8(..4))),
            }
            let exists = |(id, partition): &&TaskId| {
                parts.get(id).is_some_and(|part| *partition < part.tasks)
            };
            let before = members
                .iter()
                .map(|member| member.target.active.iter().filter(exists).cloned());
            let before = Vec::from_iter(before.map(Tasks::from_iter));
            reassign(&parts, &mut members, random.i32(0..3));
            let all: usize = parts.values().map(|part| part.tasks as usize).sum();
            let (each, spare) = (all / members.len(), all % members.len());
            let above = before.iter().filter(|tasks| tasks.len() > each).count();
            let within: usize = before.iter().map(|tasks| tasks.len().min(each)).sum();
            let kept = before.iter().zip(&members);
            let kept =
                kept.map(|(before, member)| before.intersection(&member.target.active).count());
            assert_eq!(
                kept.sum::<usize>(),
                within + above.min(spare),
                "seed {seed}"
            );
        }
    }
}

/// With a look at every member for each task, this would not end in any test's time.
#[test]
fn thousands_of_members_get_their_tasks() {
    let parts = subtopologies([(4, true); 2_000]);
    // One process has half of the members, and each other member is alone.
    let mut members = Vec::from_iter((0..4_000).map(|place| member(place.max(2_000))));
    reassign(&parts, &mut members[..3_000], 2);
    reassign(&parts, &mut members, 2);
}

//! Which elections count as ones that may have lost records.

use super::super::super::lone_broker::register_lone_broker;
use super::*;

/// The winners and risks of the elections that `change` causes.
fn risks(scene: &mut Scene, change: impl FnOnce(&mut Scene)) -> Vec<(i32, Risk)> {
    let before = scene.image.clone();
    change(scene);
    let risks = scene.risks_since(&before).into_iter();
    risks.map(|(winner, risk, _)| (winner, risk)).collect()
}

fn ask(scene: &mut Scene) {
    let (image, recovery) = (&scene.image, &scene.recovery);
    let elected = elect_leaders(context(image), recovery, ElectionType::Unclean, None);
    scene.image = apply(image, &elected.unwrap().0);
}

#[test]
fn an_unclean_recovery_comes_with_the_end_of_every_log() {
    let mut scene = Scene::crashed("1", &[2, 3]);
    scene.report(2, None);
    scene.report(3, log(9, &[(2, 0)]));
    let before = scene.image.clone();
    assert_eq!([0, TIMEOUT_MS].map(|ms| scene.leader_at(ms)), [-1, 3]);
    let log_ends = "broker 1: not reported; broker 2: no log; broker 3: offset 9 in epoch 2";
    assert_eq!(
        scene.risks_since(&before),
        [(3, Risk::NotInSync, Some(log_ends.to_owned()))]
    );
}

#[test]
fn elections_from_the_isr_and_the_eligible_replicas_do_not_count() {
    let mut scene = Scene::new(&[1, 2], &[]);
    assert_eq!(risks(&mut scene, |scene| scene.fence(&[1])), []);
    scene.fence(&[2]);
    let back = |scene: &mut Scene| scene.image = unfence(&scene.image, 2);
    assert_eq!((risks(&mut scene, back), scene.leader()), (vec![], 2));
}

#[test]
fn an_operators_election_counts_also_before_the_winner_of_the_last_one_has_recovered() {
    let mut scene = Scene::crashed("1", &[1, 2]);
    assert_eq!(risks(&mut scene, ask), [(1, Risk::NotInSync)]);
    scene.fence(&[1]);
    let back = |scene: &mut Scene| scene.image = unfence(&scene.image, 1);
    assert_eq!((risks(&mut scene, back), scene.leader()), (vec![], 1));
    scene.fence(&[1]);
    assert_eq!(risks(&mut scene, ask), [(2, Risk::NotInSync)]);
}

#[test]
fn an_only_replica_counts_after_a_crash() {
    let back = |scene: &mut Scene| scene.image = unfence(&scene.image, 1);
    let mut scene = Scene::new(&[1], &[]);
    scene.register(1);
    assert_eq!(risks(&mut scene, back), [(1, Risk::NotInSync)]);

    let mut scene = Scene::new(&[1], &[]);
    scene.image = without_elr(&scene.image);
    scene.register(1);
    assert_eq!(risks(&mut scene, back), [(1, Risk::StopUnknown)]);
}

#[test]
fn a_partition_that_begins_anew_counts_although_its_leader_stays() {
    let mut scene = Scene::new(&[1], &[]);
    let mut request = registration::request(1);
    request.log_dirs = vec![directory(9)];
    let registered = register_lone_broker(&scene.image, &RULES, request, false);
    scene.image = apply(&scene.image, &registered.unwrap().0);
    assert_eq!(risks(&mut scene, ask), [(1, Risk::BeginsAnew)]);
}

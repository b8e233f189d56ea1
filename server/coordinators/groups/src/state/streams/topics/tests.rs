use super::*;
use crate::topology::CopartitionGroup;

/// A topology from subtopologies between semicolons, which are numbered. Their words: `a` reads a topic, `<r` or `<r:3`
/// reads a repartition topic, `>r` writes one, `+c` is a changelog, and `join` co-partitions all sources.
fn topology(text: &str) -> Topology {
    let info = |word: &str| {
        let (name, partitions) = word.split_once(':').unwrap_or((word, "0"));
        TopicInfo {
            name: name.into(),
            partitions: partitions.parse().expect("a count"),
            ..TopicInfo::default()
        }
    };
    let subtopologies = text.split(';').enumerate().map(|(id, words)| {
        let mut part = Subtopology {
            id: id.to_string().into(),
            ..Subtopology::default()
        };
        for word in words.split_whitespace() {
            match word.split_at(1) {
                ("<", topic) => part.repartition_source_topics.push(info(topic)),
                (">", name) => part.repartition_sink_topics.push(name.into()),
                ("+", topic) => part.state_changelog_topics.push(info(topic)),
                _ if word == "join" => part.copartition_groups.push(CopartitionGroup {
                    source_topics: (0..part.source_topics.len() as i16).collect(),
                    repartition_source_topics: (0..part.repartition_source_topics.len() as i16)
                        .collect(),
                    ..CopartitionGroup::default()
                }),
                _ => part.source_topics.push(word.into()),
            }
        }
        part
    });
    Topology {
        epoch: 0,
        subtopologies: subtopologies.collect(),
    }
}

/// With the topics `a:2 b:3` and so on.
fn configured(text: &str, topics: &str) -> ConfiguredTopology {
    let topics = topics.split(' ').filter_map(|topic| topic.split_once(':'));
    let topics = BTreeMap::from_iter(topics);
    let topology = topology(text);
    assert_eq!(topology.validate(), Ok(()), "{text}");
    configure(&topology, 100_000, |name| topics.get(name)?.parse().ok())
}

#[test]
fn internal_topics_get_their_counts() {
    for (text, expected) in [
        ("a >r; <r +c", "c:2 r:2"),
        ("a b >r +c; <r", "c:3 r:3"),
        ("a >r; <r:7 >s +c; <s", "c:7 r:7 s:7"),
        ("<s +c; <r >s; b >r", "c:3 r:3 s:3"),
        ("b >r; a <r join +c", "c:2 r:2"),
        ("a >r; b >s; <r <s join", "r:3 s:3"),
        ("a >r; b >s; <r:1 <s join", "r:1 s:1"),
        ("a >r >t; b >s; <r <s join; <t:9", "r:3 s:3 t:9"),
        ("a <r >r", "r:2"),
        // As in Kafka, a source that a later subtopology writes does not count.
        ("a <r >s; b >r; <s", "r:3 s:2"),
    ] {
        let missing = configured(text, "a:2 b:3");
        let made = missing.missing_topics.iter();
        let made = Vec::from_iter(made.map(|topic| format!("{}:{}", topic.name, topic.partitions)));
        assert_eq!(made.join(" "), expected, "{text}");
        let ready = configured(text, &format!("a:2 b:3 {expected}"));
        assert_eq!(ready.problem, None, "{text}");
        assert_eq!(ready.subtopologies, missing.subtopologies, "{text}");
        assert_eq!(ready.internal_partitions, missing.internal_partitions);
    }
}

#[test]
fn a_subtopology_has_as_many_tasks_as_its_largest_source() {
    let ready = configured("a b >r; <r:5 +c", "a:2 b:3 r:5 c:5");
    let parts = ready.subtopologies.values();
    let parts = Vec::from_iter(parts.map(|part| (part.tasks, part.is_stateful)));
    assert_eq!(parts, [(3, false), (5, true)]);
}

#[test]
fn the_status_names_what_is_wrong() {
    let unequal = "Following topics do not have the same number of partitions:";
    for (text, status, detail) in [
        ("z y a; y", 1, "Source topics y, z are missing."),
        (
            "v w x y z",
            1,
            "Source topics v, w, x and 2 additional topics are missing.",
        ),
        ("a b join", 2, &format!("{unequal} [{{a=2, b=3}}]")),
        (
            "a >r >s; <r:1 <s:4 join",
            2,
            &format!("{unequal} [{{r=1, s=4}}]"),
        ),
        (
            "a >r; b <r:4 join",
            2,
            "Number of partitions [4] of repartition topic [r] doesn't match number of partitions [3] of the source topic.",
        ),
        (
            "a +b",
            2,
            "Existing topic b has different number of partitions: expected 2, found 3",
        ),
        (
            "a >r; <r:2147483647; <r:2147483647",
            2,
            "The topology has 4294967296 tasks, and a group can have at most 100000. The broker's queued.max.request.bytes \
             raises that limit.",
        ),
        ("a >r; <r +c", 3, "Internal topics are missing: c, r"),
    ] {
        let configured = configured(text, "a:2 b:3");
        let detail = detail.to_owned();
        assert_eq!(configured.problem, Some(TopicProblem { status, detail }));
        assert_eq!(configured.subtopologies.is_empty(), status != 3);
        assert_eq!(configured.missing_topics.is_empty(), status != 3);
    }
}

#[test]
fn an_invalid_topology_is_refused_and_does_no_harm_when_stored() {
    let changed = |text, change: fn(&mut Topology)| {
        let mut topology = topology(text);
        change(&mut topology);
        topology
    };
    for (topology, reason) in [
        (
            topology("__consumer_offsets"),
            "Use of Kafka internal topics __consumer_offsets in",
        ),
        (topology("a >b/c +.."), "Topic names ..,b/c are not valid"),
        (
            topology("a +c:1"),
            "Changelog topic c must have an undefined partition count",
        ),
        (topology("a >r; <r:-1"), "negative partition count"),
        // A loop is refused whatever topics exist. If a source topic is missing too, Apache Kafka reports that instead.
        (topology("<r >s; <s >r"), "There may be loops"),
        (topology("a <r"), "is never used as a sink topic"),
        (
            topology("a; +c"),
            "No source topics found for subtopology 1",
        ),
        (changed("a", |it| it.epoch = -1), "must be non-negative"),
        (
            changed("a; b", |it| it.subtopologies[1].id = "0".into()),
            "appears twice in the topology",
        ),
        (
            changed("a", |it| it.subtopologies[0].id = "0".repeat(256).into()),
            "longer than",
        ),
        (
            changed("a b join", |it| {
                it.subtopologies[0].source_topics.truncate(1)
            }),
            "has an index",
        ),
    ] {
        let refusal = topology.validate().expect_err(reason);
        assert!(refusal.contains(reason), "{refusal}");
        assert!(
            configure(&topology, 100_000, |_| Some(1))
                .subtopologies
                .len()
                <= 2
        );
    }
}

#[test]
fn the_order_of_subtopologies_makes_no_other_topology() {
    let mut other = topology("a >r; <r");
    other.subtopologies.reverse();
    assert!(other.is_same_as(&topology("a >r; <r")));
    assert!(!other.is_same_as(&topology("a >r; <r +c")));
}

#[test]
fn subtopologies_are_in_the_order_of_a_hash_map_in_java() {
    let order = |count| {
        let topology = topology(&vec!["a"; count].join(";"));
        let ids = in_kafkas_order(&topology).into_iter().map(|part| &*part.id);
        Vec::from_iter(ids).join(" ")
    };
    assert_eq!(order(12), "0 11 1 2 3 4 5 6 7 8 9 10");
    assert_eq!(order(13), "11 12 0 1 2 3 4 5 6 7 8 9 10");
}

/// With a pass over all subtopologies for each link, this would not end in any test's time.
#[test]
fn a_long_chain_is_worked_out() {
    let links = (0..20_000).map(|link| format!("<r{} >r{link};", link + 1));
    let text = String::from_iter(links) + "a >r20000";
    assert_eq!(configured(&text, "a:2").missing_topics.len(), 20_000);
}

/// Kafka's way to the counts of repartition topics.
fn counts_by_passes<'a>(parts: &[&'a Subtopology], external: i32) -> Option<Counts<'a>> {
    let read = || {
        parts
            .iter()
            .flat_map(|part| &part.repartition_source_topics)
    };
    let fixed = read().filter(|topic| topic.partitions != 0);
    let mut counts = Counts::from_iter(fixed.map(|topic| (&*topic.name, topic.partitions)));
    for part in parts.iter().cycle().take(parts.len() * parts.len()) {
        let known = part.sources().map(|name| match &**name {
            "a" => Some(external),
            name => counts.get(name).copied(),
        });
        if let Some(largest) = known.flatten().max() {
            for sink in &part.repartition_sink_topics {
                counts.entry(sink).or_insert(largest);
            }
        }
    }
    let written = parts.iter().flat_map(|part| &part.repartition_sink_topics);
    let mut names = read().map(|topic| &topic.name).chain(written);
    names
        .all(|name| counts.contains_key(&**name))
        .then_some(counts)
}

#[test]
fn random_topologies_get_the_counts_of_repeated_passes() {
    let mut solved = 0;
    for seed in 0..2_000 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut text = String::from("a");
        for _ in 0..random.usize(1..24) {
            let topic = random.u8(..5);
            text += &match random.u8(..12) {
                0..3 => ";".to_owned(),
                3 => " a".to_owned(),
                4 => format!(" <r{topic}:{}", random.u8(1..9)),
                5..8 => format!(" <r{topic}"),
                _ => format!(" >r{topic}"),
            };
        }
        let topology = topology(&text);
        let parts = in_kafkas_order(&topology);
        let counts = repartition_counts(&parts, &|_| Some(3)).ok();
        assert_eq!(counts, counts_by_passes(&parts, 3), "{text}");
        assert_eq!(
            check_repartition_topics(&topology).is_ok(),
            counts.is_some()
        );
        solved += usize::from(counts.is_some());
    }
    assert!(solved > 500, "{solved}");
}

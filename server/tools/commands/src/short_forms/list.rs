//! The names, descriptions and examples of the short commands.

use std::io::Write;

use anyhow::Result;
use highwater_record_tools::{Consume, Produce, RecordTool};

use super::{ShortCommand, ShortForm};
use crate::{doctor, groups, replicas, schemas_tool, topics};

/// All short forms, in the order of `highwater --help`.
/// A `const` would compile all commands again in each crate that names it.
pub static SHORT_FORMS: &[ShortForm] = &[
    ShortForm::of::<Produce>(
        "produce",
        "Write each line of standard input or of a file to a topic",
        &[
            "echo hello | highwater produce orders",
            "echo 'alice:42' | highwater produce orders -K : -H source=shop",
            "highwater produce images --key logo --whole --file logo.png",
            "highwater produce orders --schema orders-value --file orders.jsonl",
            "highwater produce orders --json --key-field id --file orders.json",
            "highwater produce orders --json --file saved.jsonl",
        ],
    ),
    ShortForm::of::<Consume>(
        "consume",
        "Print the records of a topic, from its beginning",
        &[
            "highwater consume orders -e",
            "highwater consume orders --last 10 --json",
            "highwater consume orders -e --json > saved.jsonl",
            r"highwater consume orders -o -5 -f '%p %o %k: %s\n'",
            "highwater consume orders --since 1h --filter 'total > 100'",
            "highwater consume orders --since 2026-01-31T14:00 --until 2026-01-31T15:00",
        ],
    ),
    ShortForm::of::<doctor::DoctorArguments>(
        "doctor",
        "Find out what is wrong with a producer or consumer, and what to change",
        &[
            "highwater doctor",
            "highwater doctor --group billing",
            "highwater doctor --topic orders --json",
        ],
    ),
    ShortForm::of::<replicas::ReplicasArguments>(
        "replicas",
        "Show where each replica is, and why it is behind",
        &["highwater replicas", "highwater replicas orders --watch"],
    ),
    ShortForm::of::<topics::short::List>(
        "topics list",
        "List the topics",
        &["highwater topics list", "highwater topics list --sizes"],
    ),
    ShortForm::of::<topics::short::Create>(
        "topics create",
        "Create a topic",
        &["highwater topics create orders --partitions 3"],
    ),
    ShortForm::of::<topics::short::Describe>(
        "topics describe",
        "Show the partitions, leaders and replicas of one topic or of all topics",
        &["highwater topics describe orders"],
    ),
    ShortForm::of::<topics::short::Alter>(
        "topics alter",
        "Add partitions to a topic",
        &["highwater topics alter orders --partitions 6"],
    ),
    ShortForm::of::<topics::short::Delete>(
        "topics delete",
        "Delete a topic, or the topics that a regular expression matches",
        &[
            "highwater topics delete orders",
            "highwater topics delete 'test-.*'",
        ],
    ),
    ShortForm::of::<groups::short::List>(
        "groups list",
        "List the consumer, share and Streams groups",
        &["highwater groups list"],
    ),
    ShortForm::of::<groups::short::Describe>(
        "groups describe",
        "Show the offsets and the lag of one group or of all groups",
        &["highwater groups describe billing"],
    ),
    ShortForm::of::<groups::reset::Reset>(
        "groups reset",
        "Move a stopped group to the start, the end, a time or an offset",
        &[
            "highwater groups reset billing --to-earliest",
            "highwater groups reset billing --to-datetime 2h --dry-run",
            "highwater groups reset billing -t orders:0 --to-offset 42",
        ],
    ),
    ShortForm::of::<groups::short::Delete>(
        "groups delete",
        "Delete stopped groups and their offsets",
        &["highwater groups delete billing"],
    ),
    ShortForm::of::<schemas_tool::Register>(
        "schemas register",
        "Register schemas from files, with the files that they import",
        &[
            "highwater schemas register order.proto --subject orders-value",
            "highwater schemas register schemas/",
        ],
    ),
    ShortForm::of::<schemas_tool::Check>(
        "schemas check",
        "Test whether schemas in files are compatible; exit with 1 if not",
        &["highwater schemas check schemas/ --registry https://registry:8081"],
    ),
    ShortForm::of::<schemas_tool::List>(
        "schemas list",
        "List the subjects, or the versions of one",
        &[
            "highwater schemas list",
            "highwater schemas list orders-value",
        ],
    ),
    ShortForm::of::<schemas_tool::Get>(
        "schemas get",
        "Print a schema",
        &[
            "highwater schemas get orders-value",
            "highwater schemas get --id 7",
        ],
    ),
    ShortForm::of::<schemas_tool::Delete>(
        "schemas delete",
        "Delete a subject, or one of its versions",
        &["highwater schemas delete orders-value 2"],
    ),
];

impl ShortCommand for Produce {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        RecordTool::Produce(self).run(out).await
    }
}

impl ShortCommand for Consume {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        RecordTool::Consume(self).run(out).await
    }
}

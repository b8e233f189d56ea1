//! The plan of `--from-file`, as `--export` writes it and as spreadsheets save it again.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::str::FromStr;

use highwater_cluster_client::admin::TopicPartition;
use highwater_config::text::{TextError, is_invisible, read_text};
use highwater_tool_basics::error::warn;

use super::csv::{Offsets, Row, normalised, rows, unguarded};

const SEPARATORS: [char; 3] = [',', ';', '\t'];
const COLUMNS: [&str; 4] = ["group", "topic", "partition", "offset"];

/// A line number and a message about that line.
type Remark = (usize, String);

#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) groups: BTreeMap<String, Offsets>,
    /// The first line that names each topic.
    pub(super) topic_lines: BTreeMap<String, usize>,
    warnings: Vec<Remark>,
}

impl Plan {
    /// Restores the group names that `--export` has escaped with an apostrophe.
    ///
    /// Kafka's tool and earlier releases write every name as it is, so `'=a` may also be a group's real name. It is taken
    /// so if the file has `=a` as well, or if only that reading is among the `wanted` groups.
    pub(super) fn restore_names(&mut self, wanted: &[String]) {
        let fields: BTreeSet<String> = self.groups.keys().cloned().collect();
        let names: BTreeSet<String> = fields.iter().filter_map(|field| unguarded(field)).collect();
        let restored = |field: String| {
            let Some(name) = unguarded(&field) else {
                return field;
            };
            let has_both = fields.contains(&name) && unguarded(&name).is_none();
            let is_wanted_as_it_is =
                wanted.contains(&field) && !wanted.contains(&name) && !names.contains(&field);
            if has_both || is_wanted_as_it_is {
                field
            } else {
                name
            }
        };
        let groups = std::mem::take(&mut self.groups).into_iter();
        self.groups = groups
            .map(|(field, offsets)| (restored(field), offsets))
            .collect();
    }
}

/// The offsets of each group. Rows without a group belong to the one group that was `named`.
pub(super) fn read(file: &Path, named: &[String]) -> Result<Plan, TextError> {
    let single = match named {
        [group] => Some(group.as_str()),
        _ => None,
    };
    let plan = parse(&read_text(file)?, single).map_err(|error| TextError::at(file, error))?;
    for warning in &plan.warnings {
        warn(&TextError::at(file, warning.clone()).to_string());
    }
    Ok(plan)
}

fn parse(text: &str, single: Option<&str>) -> Result<Plan, Remark> {
    let text = &normalised(text);
    let declared = declared_separator(text);
    let separator = declared.unwrap_or_else(|| detect_separator(text));
    let mut plan = Plan::default();
    let mut order: Option<Vec<usize>> = None;
    for Row {
        line,
        text: row,
        mut fields,
    } in rows(text, separator).skip(declared.iter().count())
    {
        let wrong = |reason| (line, format!("{reason}: {row}"));
        if row.matches('"').count() % 2 == 1 {
            return Err((line, "a quote is not closed".to_owned()));
        }
        if fields.is_empty() {
            continue;
        }
        if is_header(&fields) {
            order = Some(column_order(&fields).map_err(wrong)?);
            continue;
        }
        if plan.groups.is_empty() && order.is_none() && is_title(row, &fields) {
            plan.warnings.push(wrong("skipped as a title".to_owned()));
            continue;
        }
        if let Some(order) = &order {
            if fields.len() != order.len() {
                return Err(wrong(format!(
                    "the header has {} fields, but this row has {}",
                    order.len(),
                    fields.len()
                )));
            }
            fields = order.iter().map(|index| fields[*index].clone()).collect();
        }
        let (group, partition, offset) = entry(&fields, single, order.is_some()).map_err(wrong)?;
        plan.topic_lines
            .entry(partition.topic.clone())
            .or_insert(line);
        let earlier = plan
            .groups
            .entry(group.to_owned())
            .or_default()
            .insert(partition, offset);
        if let Some(earlier) = earlier.filter(|earlier| *earlier != offset) {
            plan.warnings.push(wrong(format!(
                "replaces the offset {earlier} of an earlier row"
            )));
        }
    }
    match plan.warnings.first() {
        Some((line, _)) if plan.groups.is_empty() => {
            Err((*line, "no row has topic, partition and offset".to_owned()))
        }
        _ => Ok(plan),
    }
}

/// The separator in a first line such as Excel's `sep=;`.
fn declared_separator(text: &str) -> Option<u8> {
    let first = text.lines().next()?.replace('"', "").to_ascii_lowercase();
    let mut rest = first.strip_prefix("sep=")?.chars();
    let separator = rest.next().filter(char::is_ascii)?;
    rest.all(|other| other == separator || is_invisible(other))
        .then_some(separator as u8)
}

/// The separator with which the first valid row parses. If no row is valid, a separator that gives enough fields for a
/// useful error message.
fn detect_separator(text: &str) -> u8 {
    let first = |fits: fn(&[String]) -> bool| {
        let found = SEPARATORS.into_iter().filter_map(|separator| {
            let row = rows(text, separator as u8).find(|row| fits(&row.fields))?;
            Some((row.line, separator as u8))
        });
        Some(found.min_by_key(|(line, _)| *line)?.1)
    };
    first(|fields| entry(fields, Some(""), true).is_ok())
        .or_else(|| first(|fields| fields.len() >= 3))
        .unwrap_or(b',')
}

/// After a blank, quotes are part of a field.
fn trimmed(field: &str) -> &str {
    field.trim_matches(|it| is_invisible(it) || it == '"')
}

/// The column that a heading such as `NEW-OFFSET` stands for.
fn column_of(heading: &str) -> Option<&'static str> {
    let heading = heading.to_lowercase();
    COLUMNS.into_iter().rfind(|column| heading.contains(column))
}

fn is_header(fields: &[String]) -> bool {
    fields.len() >= 3
        && !fields.iter().any(|field| field.contains(char::is_numeric))
        && fields.iter().filter_map(|field| column_of(field)).count() >= 2
}

/// Whether a row is a title rather than a damaged entry, which would have three fields or a numeric field.
fn is_title(row: &str, fields: &[String]) -> bool {
    let is_number = |text: &str| trimmed(text).parse::<i64>().is_ok();
    let last_words = fields[0]
        .rsplit([' ', '|'])
        .filter(|word| !word.is_empty())
        .take(2);
    fields.len() < 3
        && !row.replace('"', "").split(SEPARATORS).any(is_number)
        && last_words.filter(|word| is_number(word)).count() < 2
}

/// Where group (if there is one), topic, partition and offset are. An unknown heading means the usual column there.
fn column_order(header: &[String]) -> Result<Vec<usize>, String> {
    let unclear =
        || "the header must name topic, partition, one offset and optionally a group".to_owned();
    let usual = &COLUMNS[COLUMNS
        .len()
        .checked_sub(header.len())
        .ok_or_else(unclear)?..];
    let position = |column: &&str| {
        let mut headings = header.iter().zip(usual);
        headings.position(|(heading, usual)| column_of(heading).unwrap_or(usual) == *column)
    };
    usual
        .iter()
        .map(|column| position(column).ok_or_else(unclear))
        .collect()
}

fn entry<'a>(
    fields: &'a [String],
    single: Option<&'a str>,
    has_header: bool,
) -> Result<(&'a str, TopicPartition, i64), String> {
    let (group, topic, partition, offset) = match (fields, single) {
        ([topic, partition, offset], Some(group)) => (group, topic, partition, offset),
        ([_, _, _], None) => {
            return Err("a row without a group needs exactly one --group".to_owned());
        }
        ([group, topic, partition, offset], _) => (group.as_str(), topic, partition, offset),
        _ => {
            return Err(
                "topic, partition and offset are expected, with or without a group before them"
                    .to_owned(),
            );
        }
    };
    let topic = trimmed(topic);
    let topic = topic.strip_prefix('\'').unwrap_or(topic);
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if topic.is_empty() || !topic.bytes().all(is_legal) {
        return Err(format!("{topic:?} is not a topic name"));
    }
    // Without this check, `t,0,1,200` would parse as a row of another group and be ignored.
    let is_of_other_group = single.is_some_and(|single| single != group);
    if !has_header && is_of_other_group && topic.parse::<u32>().is_ok() && offset.len() == 3 {
        return Err(
            "this may be an offset with a thousands separator: remove the separator, or add a header row"
                .to_owned(),
        );
    }
    let partition = TopicPartition::new(topic, integer("partition", partition)?);
    Ok((group, partition, integer("offset", offset)?))
}

/// Parses plain digits. Rejects `1.200`, whose meaning depends on the locale, and `1.2E+11`, which a spreadsheet has
/// rounded.
fn integer<N: FromStr>(column: &str, field: &str) -> Result<N, String> {
    let field = trimmed(field);
    field.strip_suffix(".0").unwrap_or(field).parse().map_err(|_| {
        format!("the {column} '{field}' must be a whole number in plain digits, without separators or exponent")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(plans: &BTreeMap<String, Offsets>, is_single_group: bool) -> String {
        super::super::csv::write(plans, is_single_group).unwrap()
    }

    fn plan_of(group: &str) -> BTreeMap<String, Offsets> {
        let offsets =
            [(0, 5), (1, 0)].map(|(index, offset)| (TopicPartition::new("t", index), offset));
        BTreeMap::from([(group.to_owned(), offsets.into())])
    }

    #[test]
    fn what_was_exported_is_read() {
        assert_eq!(write(&plan_of("g"), true), "t,0,5\nt,1,0\n");
        for group in [
            "a,b\"c",
            "a;b;1;2",
            " a\tb ",
            "a\nb",
            "sep=",
            "group",
            "",
            "=1+1",
            " @a",
            "'a",
            "'=a",
            "\u{1b}\\u001b\r",
        ] {
            let plan = plan_of(group);
            assert_eq!(read_for(&write(&plan, false), &[group, "other"]), plan);
            assert_eq!(read_for(&write(&plan, true), &[group]), plan);
        }
    }

    fn read_for(text: &str, wanted: &[&str]) -> BTreeMap<String, Offsets> {
        let single = (wanted.len() == 1).then(|| wanted[0]);
        let mut plan = parse(text, single).expect(text);
        plan.restore_names(&Vec::from_iter(wanted.iter().map(|id| (*id).to_owned())));
        plan.groups
    }

    #[test]
    fn no_field_is_a_formula_and_files_with_bare_names_are_still_read() {
        let at = |topic: &str, offset| Offsets::from([(TopicPartition::new(topic, 0), offset)]);
        let plan = BTreeMap::from([
            ("'=a".to_owned(), at("t", 1)),
            ("=a".to_owned(), at("-A1", 2)),
            ("b;=c".to_owned(), at("t", 3)),
        ]);
        let text = write(&plan, false);
        assert_eq!(text, "''=a,t,0,1\n'=a,'-A1,0,2\n\"b;=c\",t,0,3\n");
        let bare = "'=a,t,0,1\n=a,-A1,0,2\nb;=c,t,0,3";
        for wanted in [&["=a", "'=a"][..], &["=a"], &["'=a"]] {
            assert_eq!(read_for(&text, wanted), plan);
            assert_eq!(read_for(bare, wanted), plan);
        }
        assert_eq!(read_for("'=a,t,0,1", &["'=a"])["'=a"], at("t", 1));
    }

    #[test]
    fn every_form_gives_the_plan_of_the_clean_file() {
        for text in [
            "t;0;5\r\nt;1;0\r\n",
            "t\t0\t5\t\rt\t1\t0\t\r",
            "sep=|\nt|0|5\nt|1|0",
            "\"sep=;\"\ng;t;0;5\ng;t;1;0",
            "Offsets, March 2024;;\n;;\nt;0;5\nt;1;0",
            "Plan\nGROUP,TOPIC,PARTITION,NEW-OFFSET\ng,t,0,5\ng,t,1,0",
            "Thema;Partition;Offset\nt;0;5\nt;1;0",
            "offset;partition;topic\n5;0;t\n0;1;t",
            "t,0,5,\n,,,\n \nt,1,0,\n,,,",
            "\u{a0}t , 0, 5.0\n\"g\", \"t\", \"1\", \"0\"",
        ] {
            assert_eq!(
                parse(text, Some("g")).expect(text).groups,
                plan_of("g"),
                "{text}"
            );
        }
    }

    #[test]
    fn what_is_wrong_or_ambiguous_is_refused_with_its_line() {
        for (text, line, cause) in [
            ("t,0\nt,1,0", 1, "are expected"),
            ("t 0 5\nt,1,0", 1, "are expected"),
            ("t,x,y\nt,1,0", 1, "partition 'x'"),
            ("t,0,5\rt;1;0", 2, "are expected"),
            ("t,0,5\nTotal", 2, "are expected"),
            ("t,0,5\nt,1,1,200", 2, "thousands"),
            ("t;0;1.000", 1, "plain digits"),
            ("t;0;1,2E+11", 1, "plain digits"),
            ("\n\"t,0,5\nt,1,0", 2, "quote"),
            ("topic,partition,old offset,new offset", 1, "header must"),
            ("topic,partition,offset\nt,0,1,200", 2, "header has 3"),
            ("nonsense", 1, "no row"),
        ] {
            let error = parse(text, Some("g")).expect_err(text);
            assert!(
                error.0 == line && error.1.contains(cause),
                "{text}: {error:?}"
            );
        }
        assert!(parse("t,0,1", None).unwrap_err().1.contains("--group"));
    }

    #[test]
    fn rows_without_effect_are_named() {
        let plan = parse("Plan\nt,0,4\nt,0,5\nt,1,0", Some("g")).unwrap();
        assert_eq!(plan.groups, plan_of("g"));
        let lines: Vec<_> = plan.warnings.iter().map(|(line, _)| *line).collect();
        assert_eq!(lines, [1, 3]);
    }
}

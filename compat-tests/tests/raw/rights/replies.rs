//! What is compared of a reply.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

/// Those of topics, groups, the cluster, transactional ids and delegation tokens.
fn denials(reply: &str) -> BTreeSet<&str> {
    let codes = reply.split("error_code: ").skip(1);
    let codes = codes.filter_map(|rest| rest.split([',', ' ']).next());
    codes
        .filter(|code| ["29", "30", "31", "53", "65"].contains(code))
        .collect()
}

/// Only whether something was denied, and with which codes.
pub(super) fn verdict(reply: &str) -> String {
    match denials(reply) {
        codes if codes.is_empty() => "handled".to_owned(),
        codes => format!("denied with {}", Vec::from_iter(codes).join(" and ")),
    }
}

/// A reply with a denial field by field; of any other its errors, names and authorized operations. The rest of those is
/// the subject of [`crate::compare`].
pub(super) fn summary(reply: &str) -> String {
    if !denials(reply).is_empty() {
        return sorted(&mut without_particulars(reply).chars());
    }
    const FIELDS: [&str; 7] = [
        "error_code",
        "authorized_operations",
        "name",
        "topic",
        "group_id",
        "transactional_id",
        "principal_name",
    ];
    let fields = reply.split([',', '{', '}']).map(str::trim).filter(|field| {
        let (key, value) = field.split_once(": ").unwrap_or_default();
        // Those with dots are configurations.
        FIELDS.iter().any(|each| key.ends_with(each))
            && !value.contains('.')
            && value != "-2147483648"
    });
    let fields = Vec::from_iter(BTreeSet::from_iter(fields));
    // Only the status of a Streams group says so.
    let creation = reply.split_once("; Unauthorized to CREATE");
    let creation = creation.map_or("", |_| "; may not create");
    format!("handled; {}{creation}", fields.join(", "))
}

/// Without what differs from run to run, and without texts other than those of a denied entry: that of a denial on the
/// cluster quotes Java's objects.
fn without_particulars(reply: &str) -> String {
    static MESSAGE: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#", error_message: (None|Some\("([^"\\]|\\.)*"\))"#));
    static PARTICULAR: LazyLock<Regex> = LazyLock::new(|| {
        pattern(
            r#"(port: |session_id: |cluster_id: |_time_ms: )(Some\()?("[^"]*"|[1-9][0-9]*)\)?|[0-9a-f-]{36}"#,
        )
    });
    // Highwater's first producer id is random, and Apache Kafka's is 0.
    static PRODUCER_ID: LazyLock<Regex> = LazyLock::new(|| pattern("producer_id: [0-9]+"));
    let reply = PRODUCER_ID
        .replace_all(reply, "producer_id: 0")
        .replace(", unknown_tagged_fields: {}", "")
        .replace("00000000-0000-0000-0000-000000000000", "NIL");
    let reply = MESSAGE.replace_all(&reply, |found: &regex::Captures<'_>| {
        let text = &found[0];
        let is_kept =
            text.contains("uthoriz") && !text.contains("Cluster") && !text.contains("Request");
        if is_kept {
            text.to_owned()
        } else {
            String::new()
        }
    });
    PARTICULAR.replace_all(&reply, "${1}SOME").into_owned()
}

/// Up to the end of the list that it is in, with the elements of every list sorted: their order is free.
fn sorted(chars: &mut std::str::Chars<'_>) -> String {
    let (mut elements, mut element, mut depth) = (Vec::new(), String::new(), 0);
    while let Some(each) = chars.next() {
        match each {
            ']' => break,
            '[' => element += &format!("[{}]", sorted(chars)),
            ',' if depth == 0 => elements.push(std::mem::take(&mut element).trim().to_owned()),
            _ => {
                depth += i32::from("({".contains(each)) - i32::from(")}".contains(each));
                element.push(each);
            }
        }
    }
    elements.push(element.trim().to_owned());
    elements.sort();
    elements.join(", ")
}

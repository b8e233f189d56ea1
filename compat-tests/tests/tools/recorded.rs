//! Runs of Apache Kafka's tools from a golden file: for calls that are slow, print the same on every cluster and
//! change nothing that a later call reads.

use compat_tests::golden::Golden;
use compat_tests::java_tools::ToolRun;

/// What Apache Kafka's tool prints for this call; `run` makes the call where the file is not used.
pub(crate) fn recorded(
    golden: &Golden,
    tool: &str,
    args: &[&str],
    input: &[u8],
    run: impl FnOnce() -> ToolRun,
) -> ToolRun {
    let args = args.iter().map(|arg| {
        if arg.starts_with("127.0.0.1:") {
            "BROKERS"
        } else {
            arg
        }
    });
    let mut question = format!("kafka-{tool}.sh {}", args.collect::<Vec<_>>().join(" "));
    if !input.is_empty() {
        question += &format!(" <<< {:?}", String::from_utf8_lossy(input));
    }
    let answer = golden.answer(&question, || render(&run()));
    let answer = answer.unwrap_or_else(|error| panic!("{error:#}"));
    parse(&answer).unwrap_or_else(|| panic!("{question}: not a run of a tool:\n{answer}"))
}

const STATUS: &str = "exit status ";
const STDOUT: &str = "\n-- stdout\n";
const STDERR: &str = "-- stderr\n";

/// Leaves out logged warnings: there is one for each attempt to reach a dead broker.
fn render(ToolRun { status, out, err }: &ToolRun) -> String {
    let lines = err.split_inclusive('\n');
    let err: String = lines.filter(|line| !line.contains("] WARN [")).collect();
    format!("{STATUS}{status}{STDOUT}{out}{STDERR}{err}")
}

fn parse(text: &str) -> Option<ToolRun> {
    let (status, rest) = text.strip_prefix(STATUS)?.split_once(STDOUT)?;
    let (out, err) = rest.split_once(STDERR)?;
    Some(ToolRun {
        status: status.parse().ok()?,
        out: out.to_owned(),
        err: err.to_owned(),
    })
}

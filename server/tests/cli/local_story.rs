//! What `highwater cluster` prints in a terminal.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::sync::mpsc;

use rustix::process::Signal;
use test_kit::wait::PATIENCE;

use super::child::{RunToEnd as _, Running};
use super::local_cluster::{Site, assert_says, printed_by};
use super::process::{highwater, open_terminal};

/// A cluster whose output is a pseudo-terminal.
struct Terminal {
    cluster: Running,
    lines: mpsc::Receiver<String>,
    screen: Vec<String>,
}

impl Terminal {
    fn open(site: &Site, options: &str) -> Self {
        let [screen, device] = open_terminal();
        let mut command = site.command_with_log(options);
        let cluster = Running::spawn(command.stdout(device));
        let (sender, lines) = mpsc::channel();
        let printed = BufReader::new(screen).lines().map_while(Result::ok);
        std::thread::spawn(move || {
            printed
                .map(|line| sender.send(line))
                .all(|sent| sent.is_ok())
        });
        Self {
            cluster,
            lines,
            screen: Vec::new(),
        }
    }

    /// Waits until the screen has a line with `words`.
    fn until_shown(&mut self, words: &str) {
        while !self.screen.iter().any(|line| line.contains(words)) {
            let line = self.lines.recv_timeout(PATIENCE);
            let missing = |_| panic!("{words:?} is missing: {:#?}", self.screen);
            self.screen.push(line.unwrap_or_else(missing));
        }
    }

    /// Presses Ctrl-C, and returns all lines.
    fn close(mut self) -> Vec<String> {
        self.cluster.signal("INT");
        self.until_shown("stopped");
        assert!(self.cluster.wait().0.success());
        self.screen
    }
}

fn produce(site: &Site, broker: usize, acks: &str) {
    let mut command = highwater(&[
        "produce",
        "payments",
        "-X",
        acks,
        "-b",
        &site.address(broker),
    ]);
    let record = site.dir.path().join("record");
    fs::write(&record, "paid\n").unwrap();
    printed_by(&command.stdin(fs::File::open(record).unwrap()).run_to_end());
}

#[test]
fn the_banner_is_followed_by_the_story_of_a_failover() {
    let site = Site::new();
    let mut terminal = Terminal::open(&site, "--controllers 3 --override min.insync.replicas=2");
    terminal.until_shown("Ctrl-C stops all");
    site.create("payments --replica-assignment 2:1:3");
    let dir = site.dir.path().display();
    let ended = |id| {
        let program = env!("CARGO_BIN_EXE_highwater");
        let program = highwater_diagnosis::text::shell_word(program);
        format!(
            "broker {id} has ended (SIGKILL). Start it again with: {program} cluster start broker-{id} --data-dir '{dir}'"
        )
    };
    let mut story = Vec::new();
    let mut expect = |lines: [&str; 2]| {
        for line in lines {
            terminal.until_shown(line);
            story.push(line.to_owned());
        }
    };
    site.signal("broker-2", Signal::KILL);
    expect([&ended(2), "payments-0: leader 2 -> 1, epoch 1, ISR 1,3"]);
    site.signal("broker-3", Signal::KILL);
    expect([
        &ended(3),
        "payments-0: ISR 1, below min.insync.replicas=2: writes with acks=all are refused",
    ]);
    printed_by(&site.start_nodes("broker-2"));
    expect([
        "broker 2 is ready again",
        "payments-0: ISR 1,2: writes with acks=all are accepted again",
    ]);

    let screen = terminal.close();
    assert!(
        screen[1].starts_with("A cluster of 3 brokers is ready"),
        "{screen:#?}"
    );
    let mut rest = Vec::from_iter(
        screen
            .into_iter()
            .skip_while(|line| !line.starts_with("Ctrl-C"))
            .skip(2),
    );
    story.extend(["SIGINT: stopping", "stopped"].map(str::to_owned));
    // Which of each pair comes first is up to the scheduler.
    story.sort();
    rest.sort();
    assert_eq!(rest, story);

    let log = fs::read_to_string(site.dir.path().join("broker-2.log")).unwrap();
    assert_eq!(log.matches(" is ready on ").count(), 2, "{log}");
    let log = fs::read_to_string(site.dir.path().join("controller-101.log")).unwrap();
    assert_says(&log, "payments-0: leader 2 -> 1");
}

#[test]
fn the_story_tells_of_a_truncation_and_of_a_broker_that_hangs() {
    let site = Site::new();
    let timing =
        "--override broker.session.timeout.ms=3000 --override broker.heartbeat.interval.ms=500";
    let mut terminal = Terminal::open(&site, &format!("--controllers 1 --brokers 2 {timing}"));
    terminal.until_shown("Ctrl-C stops all");
    site.tool("topics create payments --replica-assignment 1:2 --config unclean.leader.election.enable=true").unwrap();

    site.signal("broker-2", Signal::STOP);
    terminal.until_shown("controller 101: warning: fenced a broker that is silent broker_id=2");
    terminal.until_shown("payments-0: ISR 1");
    site.signal("broker-2", Signal::KILL);
    produce(&site, 1, "acks=all");
    site.signal("broker-1", Signal::KILL);
    terminal.until_shown("payments-0: leader 1 -> none");
    printed_by(&site.start_nodes("broker-2"));
    terminal.until_shown("payments-0: leader none -> 2");
    terminal.until_shown("warning: an election may have lost records");
    printed_by(&site.start_nodes("broker-1"));
    terminal.until_shown("payments-0: broker 1 truncates its log from offset 1 to 0");
    terminal.close();
}

#[test]
fn the_changes_of_a_start_and_a_stop_are_not_told() {
    let site = Site::new();
    for run in 0..2 {
        let mut terminal = Terminal::open(&site, "--topic orders:9");
        terminal.until_shown("Ctrl-C stops all");
        // This change is told after any that has come before.
        let topic = format!("marker{run}");
        site.create(&format!("{topic} --replica-assignment 1:2"));
        site.tool(&format!(
            "configs --alter --topic {topic} --add-config highwater.observer.replicas=2"
        ))
        .unwrap();
        terminal.until_shown(&format!("{topic}-0: "));
        let screen = terminal.close();
        assert!(
            !screen.iter().any(|line| line.starts_with("orders")),
            "{screen:#?}"
        );
    }
}

#[test]
fn a_start_that_fails_says_why_once() {
    let site = Site::new();
    let mut terminal = Terminal::open(&site, "--override initial.records=many");
    terminal.until_shown("stopped");
    assert_eq!(terminal.cluster.wait().0.code(), Some(1));
    let reasons = terminal
        .screen
        .iter()
        .filter(|line| line.contains(" many: "));
    assert_eq!(reasons.count(), 1, "{:#?}", terminal.screen);
}

/// Gives a node's directory the id of another.
fn damage(site: &Site, node: &str) {
    let file = site.dir.path().join(node).join("meta.properties");
    let damaged = fs::read_to_string(&file)
        .unwrap()
        .replace("node.id=", "node.id=7");
    fs::write(file, damaged).unwrap();
}

#[test]
fn the_story_begins_without_a_node_that_cannot_start() {
    let site = Site::new();
    let options = "--controllers 1";
    let mut terminal = Terminal::open(&site, options);
    terminal.until_shown("Ctrl-C stops all");
    site.create("orders --replica-assignment 1:2");
    terminal.close();
    damage(&site, "broker-3");

    let mut terminal = Terminal::open(
        &site,
        &format!("{options} --override min.insync.replicas=2"),
    );
    terminal.until_shown("broker 3 has ended (exit code 1)");
    terminal.until_shown("min.insync.replicas is now 2");
    terminal.until_shown("A cluster of 3 brokers lacks some nodes");
    site.signal("broker-2", Signal::KILL);
    terminal.until_shown("broker 2 has ended");
    site.signal("broker-1", Signal::KILL);
    terminal.until_shown(" -> none");
    terminal.close();

    damage(&site, "controller-101");
    let mut terminal = Terminal::open(&site, options);
    terminal.until_shown("no majority of controllers");
    terminal.close();
}

#[test]
fn with_a_filter_the_terminal_gets_the_logs() {
    let site = Site::new();
    let mut terminal = Terminal::open(&site, "--brokers 1 --log info");
    terminal.until_shown("Ctrl-C stops all");
    terminal.until_shown("broker-1 | Highwater ");
    terminal.until_shown(" INFO ");
    terminal.cluster.stop();
    assert!(!site.dir.path().join("broker-1.log").exists());
}

//! Commands that root runs on the data directory of a service leave it to that service's user.

use std::process::Command;

use compat_tests::highwater;
use compat_tests::own_tools::output;

/// In a folder of root's that has `service` of user 4711, and the settings for a node in `service/a b/data`.
const SET_UP: &str = r#"
    umask 077
    chmod 755 .
    install "$0" highwater
    install -d -m 700 -o 4711 -g 4712 service
    data='service/a b/data'
    printf '%s\n' "log.dirs=$data" listeners=PLAINTEXT://127.0.0.1:0 | install -m 644 /dev/stdin settings
    as_service='setpriv --reuid 4711 --regid 4712 --clear-groups'
    serve() { # SIGNAL [PREFIX...]
      rm -f log
      "${@:2}" ./highwater start settings --topic "t$RANDOM" &>log &
      until grep -qs ' is ready on ' log; do kill -0 $! || { cat log; exit 1; }; sleep 0.05; done
      kill -$1 $!
      wait $! || [ $1 = KILL ]
    }
    not_its_own() { find "$@" ! -type l ! \( -uid 4711 -gid 4712 \) | sort; }
"#;

/// Runs the script as root, and returns what it prints.
fn as_root(script: &str) -> Option<String> {
    if !rustix::process::geteuid().is_root() && compat_tests::may_skip() {
        compat_tests::report_skipped("only root can give files away");
        return None;
    }
    let folder = tempfile::tempdir().unwrap();
    let mut shell = Command::new("bash");
    shell.args(["-euc", &format!("{SET_UP}\n{script}")]);
    shell.arg(highwater::binary().unwrap()).current_dir(&folder);
    let run = output(shell, b"").unwrap();
    assert_eq!(run.status, 0, "{}{}", run.out, run.err);
    Some(run.out)
}

#[test]
fn the_service_starts_after_each_command_of_root() {
    let script = r#"
        ./highwater storage format --standalone -t c -c settings >&2
        not_its_own service
        serve TERM $as_service
        ./highwater recover-metadata "$data" >&2
        not_its_own service
        serve TERM
        not_its_own service
        install -d second
        sed -i '/^log.dirs/s|$|,second|' settings
        serve KILL
        [ -n "$(not_its_own service)" ]
        eval "$(grep -o 'chown -R [^`]*' log)"
        not_its_own service second
        install -d disks
        sed -i '/^log.dirs/s|$|,disks/new/data|' settings
        ./highwater storage format --standalone -t c -c settings --ignore-formatted >&2
        serve TERM $as_service
        grep 'without a log directory' log || not_its_own disks/new"#;
    assert_eq!(as_root(script).unwrap_or_default(), "");
}

#[test]
fn nothing_outside_the_owners_directories_is_given_away() {
    let script = r#"
        serve TERM $as_service
        mkdir roots linked "$data/lost+found"
        chown 4711:4712 linked
        touch roots/{soft,hard} linked/segment service/beside
        ln -s "$PWD/roots" "$PWD/roots/soft" "$PWD/linked" "$data"
        ln roots/hard "$data"
        ./highwater recover-metadata "$data" >&2
        ./highwater start --port 0 --data-dir service 2>/dev/null && exit 1
        ./highwater recover-metadata --from "$data" 1=service/new/../../roots/data >&2
        format='./highwater storage format --standalone -t c --ignore-formatted -c /dev/stdin'
        echo log.dirs=own | $format >&2
        echo log.dirs=own,service/more,third | $format >&2
        find own third ! -uid 0
        rm -r roots/data service/new
        not_its_own linked roots service"#;
    let Some(roots) = as_root(script) else { return };
    let expected = "roots\nroots/hard\nroots/soft\nservice/a b/data/hard\nservice/a b/data/lost+found\nservice/beside\n";
    assert_eq!(roots, expected);
}

#[test]
fn an_ordinary_user_is_told_the_command_unless_it_runs_the_node() {
    let script = r#"
        chmod 777 service
        serve TERM setpriv --reuid 4713 --regid 4712 --clear-groups
        chmod -R g+rwX service
        serve TERM $as_service
        grep -c chown log || true
        $as_service ./highwater recover-metadata "$data" 2>&1 | grep -o 'run as root: chown -R 4713:4712'"#;
    let Some(printed) = as_root(script) else {
        return;
    };
    assert_eq!(printed, "0\nrun as root: chown -R 4713:4712\n");
}

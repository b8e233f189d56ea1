//! What the process uses.

use std::fs;

use super::flavor::use_linux;

/// Ticks a second of the times in `/proc`: fixed in Linux' interface to programs.
const TICKS_PER_SECOND: f64 = 100.0;
/// The field of `/proc/self/stat`, counted from 0 after the program's name.
const START_TICKS: usize = 19;

/// Figures of this process. Without Linux's `/proc` only processor time and descriptors are known.
#[derive(Debug)]
pub struct ProcessStats {
    /// Processor time used.
    pub cpu_seconds: Option<f64>,
    /// When it began, in seconds since 1970.
    pub start_seconds: Option<f64>,
    pub resident_bytes: Option<i64>,
    /// Resident memory that is no file's.
    pub anonymous_bytes: Option<i64>,
    pub threads: Option<i64>,
    pub open_descriptors: Option<i64>,
}

impl ProcessStats {
    /// Asks the system.
    pub fn read() -> Self {
        let proc = |path| {
            if use_linux() {
                fs::read_to_string(path).unwrap_or_default()
            } else {
                String::new()
            }
        };
        let status = proc("/proc/self/status");
        let descriptors = fs::read_dir(if use_linux() {
            "/proc/self/fd"
        } else {
            "/dev/fd"
        });
        Self {
            cpu_seconds: cpu_seconds(),
            start_seconds: start_seconds(&proc("/proc/self/stat"), &proc("/proc/stat")),
            resident_bytes: field(&status, "VmRSS:").map(|kib| kib * 1024),
            anonymous_bytes: field(&status, "RssAnon:").map(|kib| kib * 1024),
            threads: field(&status, "Threads:"),
            open_descriptors: descriptors.ok().map(|entries| entries.count() as i64),
        }
    }
}

/// What this process has done for its disks and its memory. Without Linux's `/proc` nothing of it is known.
#[derive(Debug)]
pub struct ProcessWork {
    /// Bytes that it had read from a disk, which the page cache lacked.
    pub disk_read_bytes: Option<i64>,
    /// Bytes that it has caused to be written to a disk.
    pub disk_write_bytes: Option<i64>,
    /// How often the threads have run by which jemalloc returns free memory to the system, and for how many seconds.
    /// `None` in a process without them.
    pub purges: Option<(u64, f64)>,
}

impl ProcessWork {
    /// Asks the system.
    pub fn read() -> Self {
        let io = use_linux().then(|| fs::read_to_string("/proc/self/io").ok());
        let io = io.flatten().unwrap_or_default();
        Self {
            disk_read_bytes: field(&io, "read_bytes:"),
            disk_write_bytes: field(&io, "write_bytes:"),
            purges: use_linux().then(purges).flatten(),
        }
    }
}

/// The number of runs of jemalloc's background threads, and their processor time in seconds. These threads never end,
/// so the sums never fall.
fn purges() -> Option<(u64, f64)> {
    let of_thread = |thread: fs::DirEntry| {
        let read = |name| fs::read_to_string(thread.path().join(name)).ok();
        read("comm").filter(|name| name.trim_end() == "jemalloc_bg_thd")?;
        // Nanoseconds on a processor, nanoseconds waiting for one, and the number of runs.
        let schedule = read("schedstat")?;
        let mut numbers = schedule.split_whitespace().map(str::parse::<u64>);
        let (nanoseconds, runs) = (numbers.next()?.ok()?, numbers.nth(1)?.ok()?);
        Some((runs, nanoseconds as f64 / 1e9))
    };
    let threads = fs::read_dir("/proc/self/task").ok()?.flatten();
    threads
        .filter_map(of_thread)
        .reduce(|sum, one| (sum.0 + one.0, sum.1 + one.1))
}

#[expect(unsafe_code)]
fn cpu_seconds() -> Option<f64> {
    // SAFETY: all zeros is a valid `rusage`, and it outlives the call.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        (libc::getrusage(libc::RUSAGE_SELF, &mut usage) == 0).then_some(usage)?
    };
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    Some(seconds(usage.ru_utime) + seconds(usage.ru_stime))
}

/// The process's start in seconds since 1970, from the texts of `/proc/self/stat` and `/proc/stat`.
fn start_seconds(process_stat: &str, system_stat: &str) -> Option<f64> {
    // The name in brackets may hold anything, brackets too.
    let mut fields = process_stat.rsplit_once(')')?.1.split_whitespace();
    let ticks: f64 = fields.nth(START_TICKS)?.parse().ok()?;
    Some(field(system_stat, "btime ")? as f64 + ticks / TICKS_PER_SECOND)
}

/// The number in the line that begins with `name`.
fn field(text: &str, name: &str) -> Option<i64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fields_of_proc_are_found_whatever_the_program_is_called() {
        let process = "42 (a) b) S 1 2 3 4 5 6 7 8 9 10 250 150 0 0 20 0 5 0 12350 9 9";
        let system = "cpu 1 2\nbtime 1700000000\nprocesses 3\n";
        assert_eq!(start_seconds(process, system), Some(1_700_000_123.5));
        assert_eq!(start_seconds("", system), None);
        let status = "Name:\tx\nVmRSS:\t    1234 kB\nThreads:\t7\n";
        assert_eq!(field(status, "VmRSS:"), Some(1234));
        assert_eq!(field(status, "Threads:"), Some(7));
        assert_eq!(field(status, "RssAnon:"), None);
    }

    #[test]
    fn this_process_has_what_its_system_tells() {
        let stats = ProcessStats::read();
        assert!(stats.cpu_seconds.is_some() && stats.open_descriptors >= Some(3));
        assert_eq!(stats.start_seconds.is_some(), use_linux());
        for figure in [stats.resident_bytes, stats.anonymous_bytes, stats.threads] {
            assert_eq!(figure > Some(0), use_linux(), "{stats:?}");
        }
    }
}

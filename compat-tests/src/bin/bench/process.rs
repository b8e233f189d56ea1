//! What processes have used, from /proc.

use std::fs;

use anyhow::{Context, Result, ensure};

pub(crate) const MIB: f64 = (1 << 20) as f64;

/// The sum over some processes.
#[derive(Default, Clone, Copy)]
pub(crate) struct Used {
    /// User and system.
    pub(crate) cpu_seconds: f64,
    /// Anonymous resident memory.
    pub(crate) memory_mib: f64,
    /// That of the process which has the most.
    pub(crate) most_memory_mib: f64,
    /// What was not in the page cache.
    pub(crate) disk_read_bytes: f64,
    /// What was passed to `write` and its relatives, whether or not it has reached a disk.
    pub(crate) write_call_bytes: f64,
    /// Of the whole machine: writeback belongs to no process.
    pub(crate) disk_written_bytes: f64,
}

impl Used {
    /// Since the processes began.
    pub(crate) fn by(pids: &[u32]) -> Result<Self> {
        let mut all = Self {
            disk_written_bytes: vmstat_bytes("nr_written")? as f64,
            ..Self::default()
        };
        for pid in pids {
            all.cpu_seconds += process_cpu_seconds(*pid)?;
            let memory_mib = most_memory_mib(&[*pid])?;
            all.memory_mib += memory_mib;
            all.most_memory_mib = all.most_memory_mib.max(memory_mib);
            all.disk_read_bytes += field(&format!("/proc/{pid}/io"), "read_bytes:")? as f64;
            all.write_call_bytes += field(&format!("/proc/{pid}/io"), "wchar:")? as f64;
        }
        Ok(all)
    }

    /// What was added after `before`, with the memory as it is now.
    pub(crate) fn since(self, before: Self) -> Self {
        Self {
            cpu_seconds: self.cpu_seconds - before.cpu_seconds,
            memory_mib: self.memory_mib,
            most_memory_mib: self.most_memory_mib,
            disk_read_bytes: self.disk_read_bytes - before.disk_read_bytes,
            write_call_bytes: self.write_call_bytes - before.write_call_bytes,
            disk_written_bytes: self.disk_written_bytes - before.disk_written_bytes,
        }
    }
}

/// The anonymous resident memory of the process that has the most.
pub(crate) fn most_memory_mib(pids: &[u32]) -> Result<f64> {
    pids.iter().try_fold(0.0, |most: f64, pid| {
        Ok(most.max(field(&format!("/proc/{pid}/status"), "RssAnon:")? as f64 / 1024.0))
    })
}

/// Reads the CPU clock of a process. `/proc` counts in steps of 10 ms, which is all that some loads cost a broker.
#[expect(unsafe_code)]
fn process_cpu_seconds(pid: u32) -> Result<f64> {
    let (mut clock, mut time) = (
        0,
        libc::timespec {
            tv_sec: 0,
            tv_nsec: 0,
        },
    );
    // SAFETY: each call only writes to the local variable that it is given.
    let is_read = unsafe {
        libc::clock_getcpuclockid(pid.cast_signed(), &mut clock) == 0
            && libc::clock_gettime(clock, &mut time) == 0
    };
    ensure!(is_read, "cannot read the CPU time of process {pid}");
    Ok(time.tv_sec as f64 + time.tv_nsec as f64 / 1e9)
}

fn cpu_seconds(stat: &str) -> Result<f64> {
    let after_name = stat.rsplit_once(')').context("stat has no command name")?.1;
    let mut fields = after_name.split_whitespace().skip(11);
    let mut ticks = || -> Result<f64> { Ok(fields.next().context("stat is short")?.parse()?) };
    Ok((ticks()? + ticks()?) / rustix::param::clock_ticks_per_second() as f64)
}

fn field(path: &str, name: &str) -> Result<usize> {
    let text = fs::read_to_string(path)?;
    let value = text
        .split_whitespace()
        .skip_while(|word| *word != name)
        .nth(1);
    Ok(value
        .with_context(|| format!("{path} has no {name}"))?
        .parse()?)
}

/// One of the kernel's counts of pages.
pub(crate) fn vmstat_bytes(name: &str) -> Result<usize> {
    Ok(field("/proc/vmstat", name)? * rustix::param::page_size())
}

/// The time since boot for which a hypervisor has kept this machine's cores waiting, summed over the cores.
pub(crate) fn stolen_seconds() -> Result<f64> {
    let stat = fs::read_to_string("/proc/stat")?;
    let ticks = stat.split_whitespace().nth(8);
    let ticks: f64 = ticks.context("/proc/stat has no steal time")?.parse()?;
    Ok(ticks / rustix::param::clock_ticks_per_second() as f64)
}

/// CPU time of the threads in which JVMs compile.
pub(crate) fn compiler_seconds(pids: &[u32]) -> Result<f64> {
    let mut seconds = 0.0;
    for pid in pids {
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            // A thread may have ended meanwhile.
            if let Ok(stat) = fs::read_to_string(thread?.path().join("stat"))
                && stat.contains(" CompilerThre")
            {
                seconds += cpu_seconds(&stat)?;
            }
        }
    }
    Ok(seconds)
}

/// Whether one of the processes has a segment of `topic` mapped.
pub(crate) fn maps_segment_of(pids: &[u32], topic: &str) -> Result<bool> {
    let folder = format!("/{topic}-");
    for pid in pids {
        let maps = fs::read_to_string(format!("/proc/{pid}/maps"))?;
        if maps
            .lines()
            .any(|line| line.contains(&folder) && line.ends_with(".log"))
        {
            return Ok(true);
        }
    }
    Ok(false)
}

//! Memory that a server may use, from which the defaults of its caches and of password hashing
//! follow.

use std::{fs, path::Path};

/// Returns the host's memory in bytes, or the limit of the process's control group if that is
/// lower.
pub(super) fn available_bytes() -> u64 {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limit = cgroup_limit(&groups, Path::new("/sys/fs/cgroup"));
    host_bytes().min(limit.unwrap_or(u64::MAX))
}

/// Returns the host's memory. Uses a system call, because the systemd unit hides `/proc/meminfo`.
#[cfg(target_os = "linux")]
fn host_bytes() -> u64 {
    let host = rustix::system::sysinfo();
    let units = u64::try_from(u128::from(host.totalram)).unwrap_or(u64::MAX);
    units.saturating_mul(host.mem_unit.into())
}

#[cfg(not(target_os = "linux"))]
fn host_bytes() -> u64 {
    u64::MAX
}

/// Returns the lowest memory limit of a process's control group and its ancestors. `groups` is the
/// content of `/proc/self/cgroup`, and `root` the directory at which the groups are mounted. A
/// container may see its own group as the root, so missing directories are skipped.
fn cgroup_limit(groups: &str, root: &Path) -> Option<u64> {
    let limits = groups.lines().filter_map(|line| limit_of(line, root));
    limits.min()
}

/// Returns the lowest memory limit for one line of `/proc/self/cgroup`, `ID:CONTROLLERS:PATH`.
fn limit_of(line: &str, root: &Path) -> Option<u64> {
    let (_id, rest) = line.split_once(':')?;
    let (controllers, group) = rest.split_once(':')?;
    // cgroup v2 names no controllers. In v1, the memory controller has a directory of its own.
    let (mount, file) = match controllers {
        "" => (root.to_owned(), "memory.max"),
        "memory" => (root.join("memory"), "memory.limit_in_bytes"),
        _ => return None,
    };
    // In v2, the file of a group without a limit contains `max`, which the parsing skips.
    Path::new(group.trim_start_matches('/'))
        .ancestors()
        .filter_map(|group| fs::read_to_string(mount.join(group).join(file)).ok())
        .filter_map(|text| text.trim().parse::<u64>().ok())
        .min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_group_and_its_ancestors_applies() {
        let root = tempfile::tempdir().expect("a directory");
        for (file, limit) in [
            ("small/memory.max", "64\n"),
            ("small/large/memory.max", "256\n"),
            ("free/memory.max", "max\n"),
            ("memory/memory.limit_in_bytes", "128\n"),
        ] {
            let file = root.path().join(file);
            fs::create_dir_all(file.parent().expect("a parent")).expect("made");
            fs::write(file, limit).expect("written");
        }
        for (groups, limit) in [
            ("0::/small/large\n", Some(64)),
            ("0::/free\n", None),
            ("5:cpu:/small\n4:memory:/docker/1234\n0::/\n", Some(128)),
            ("", None),
        ] {
            assert_eq!(cgroup_limit(groups, root.path()), limit, "{groups}");
        }
    }
}

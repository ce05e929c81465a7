//! Reads the memory limit that Linux control groups impose on this process.
//!
//! `/proc/self/cgroup` gives the process's path in each hierarchy, and `/proc/self/mountinfo` shows where the
//! hierarchies are mounted. A limit on any ancestor applies too, so the result is the smallest limit between the
//! process's cgroup and the mount point. Ancestors above the mount point are hidden from a container, but cgroup v1
//! still reports their limit in `memory.stat`.

use super::mountinfo::{self, Mount};
use std::fs;
use std::path::{Component, Path, PathBuf};

/// cgroup v1 reports "no limit" as a number close to `i64::MAX`.
const UNLIMITED: u64 = 1 << 62;

/// Returns the memory limit in bytes, or `None` if there is no limit or the system has no cgroups.
pub(crate) fn memory_limit() -> Option<u64> {
    memory_limit_from(|path| Some(String::from_utf8_lossy(&fs::read(path).ok()?).into_owned()))
}

fn memory_limit_from(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let cgroups = read(Path::new("/proc/self/cgroup"))?;
    let mounts = read(Path::new("/proc/self/mountinfo"))?;
    let limit_of = |directory: &Path| {
        // systemd's `MemoryHigh` does not kill the process, but throttles it until it is useless.
        let files = ["memory.max", "memory.high", "memory.limit_in_bytes"];
        let limits = files.into_iter().filter_map(|file| read(&directory.join(file))?.trim().parse().ok());
        let stat = read(&directory.join("memory.stat")).unwrap_or_default();
        let inherited = stat.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit "));
        limits.chain(inherited.and_then(|limit| limit.parse::<u64>().ok())).min()
    };
    let directories =
        mountinfo::parse(&mounts).filter_map(|mount| cgroup_directories(&mount, &cgroups)).flatten();
    directories.filter_map(|directory| limit_of(&directory)).min().filter(|limit| *limit < UNLIMITED)
}

/// Returns the directories of this process's cgroup and its ancestors under a mount, or `None` if the
/// mount cannot have a memory limit for this process.
fn cgroup_directories(mount: &Mount, cgroups: &str) -> Option<Vec<PathBuf>> {
    let controller = match mount.file_system {
        "cgroup2" => "",
        "cgroup" if mount.options.split(',').any(|option| option == "memory") => "memory",
        _ => return None,
    };
    // The format is `ID:CONTROLLERS:PATH`. The list of controllers is empty for cgroup v2.
    let path = cgroups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        controllers.split(',').any(|name| name == controller).then_some(path)
    })?;
    let below = Path::new(path).strip_prefix(&mount.source).ok()?;
    let is_visible = below.components().all(|component| component != Component::ParentDir);
    is_visible.then(|| below.ancestors().map(|ancestor| mount.target.join(ancestor)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const V2: &str = "30 25 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate";
    const V1: &str = "31 25 0:27 / /cg/cpu rw - cgroup cgroup rw,cpu\n\
                      32 25 0:28 / /cg/memory rw - cgroup cgroup rw,memory\n\
                      33 25 0:29 / /cg/unified rw - cgroup2 cgroup2 rw";

    fn limit(mounts: &str, cgroups: &str, files: &[(&str, &str)]) -> Option<u64> {
        let process = [("/proc/self/mountinfo", mounts), ("/proc/self/cgroup", cgroups)];
        memory_limit_from(|path| {
            let file = process.iter().chain(files).find(|(name, _)| Path::new(name) == path);
            file.map(|(_, text)| format!("{text}\n"))
        })
    }

    #[test]
    fn v2_limit_is_the_smallest_of_the_cgroup_and_its_ancestors() {
        let limit = |own, parent| {
            let files =
                [("/cg/a/b/memory.max", own), ("/cg/a/memory.max", parent), ("/cg/c/memory.max", "1")];
            limit(V2, "0::/a/b", &files)
        };
        assert_eq!([limit("100", "200"), limit("200", "100"), limit("max", "100")], [Some(100); 3]);
        assert_eq!(limit("max", "max"), None);
    }

    #[test]
    fn v2_limit_is_found_in_a_cgroup_namespace() {
        assert_eq!(limit(V2, "0::/", &[("/cg/memory.max", "100")]), Some(100));
        assert_eq!(limit(V2, "0::/", &[("/cg/memory.max", "100"), ("/cg/memory.high", "90")]), Some(90));
        assert_eq!(limit(V2, "0::/../other", &[("/cg/memory.max", "100")]), None);
    }

    #[test]
    fn v1_limit_comes_from_the_memory_hierarchy() {
        let cgroups = "2:cpu:/other\n1:memory:/a/b\n0::/";
        let own = ("/cg/memory/a/b/memory.limit_in_bytes", "9223372036854771712");
        assert_eq!(limit(V1, cgroups, &[own]), None);
        assert_eq!(limit(V1, cgroups, &[own, ("/cg/memory/a/memory.limit_in_bytes", "100")]), Some(100));
    }

    #[test]
    fn v1_limit_of_a_hidden_ancestor_is_found_in_a_container() {
        let mount = r"32 25 0:28 /pod\134x2d1/c /cg/memory ro - cgroup cgroup rw,memory";
        let stat = ("/cg/memory/memory.stat", "rss 1\nhierarchical_memory_limit 100");
        let files = [("/cg/memory/memory.limit_in_bytes", "200"), stat];
        assert_eq!(limit(mount, r"1:memory:/pod\x2d1/c", &files), Some(100));
    }

    #[test]
    fn missing_or_malformed_files_mean_no_limit() {
        assert_eq!(memory_limit_from(|_| None), None);
        assert_eq!(limit("a - b", "c", &[]), None);
        assert_eq!(limit(V2, "0::/", &[("/cg/memory.max", "-1")]), None);
    }
}

//! Finds the bind mounts of a directory in the mount namespaces of all visible processes. Only Linux lists them, in `/proc`.

use rumormill_node::mountinfo::{Mount, parse};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The suffix of a mount whose source no longer has a name.
const DELETED: &str = "//deleted";

/// A mount of a file or directory.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MountedPath {
    /// The source, relative to the directory that was searched.
    pub(crate) path: PathBuf,
    /// Whether the source has been removed. Something else may have its path now.
    pub(crate) is_deleted: bool,
}

/// The mount namespace and root directory of a process, which determine its mount table.
///
/// Reading a table is slow, and most processes share one, so each view is read once.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct View {
    namespace: PathBuf,
    root: PathBuf,
}

/// Returns the mounted paths below `directory`. Without `/proc`, there are none.
pub(crate) fn find_below(directory: &Path) -> BTreeSet<MountedPath> {
    let mut found = BTreeSet::new();
    let own_table = read_table(Path::new("/proc/self"));
    let Ok(directory) = directory.canonicalize() else { return found };
    let Some((device, source)) = locate(&directory, &own_table) else { return found };
    let mut searched_views = BTreeSet::new();
    for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let view = read_view(&process.path());
        if view.as_ref().is_some_and(|view| searched_views.contains(view)) {
            continue;
        }
        let table = read_table(&process.path());
        // The table of a process that has just exited is empty.
        if !table.is_empty() {
            searched_views.extend(view);
        }
        found.extend(
            parse(&table)
                .filter(|mount| mount.device == device)
                .filter_map(|mount| path_below(&mount, &source, &directory)),
        );
    }
    found
}

/// Returns the device of a directory, and its path from the root of that file system.
fn locate<'a>(directory: &Path, table: &'a str) -> Option<(&'a str, PathBuf)> {
    // Of several mounts at one path, the last hides the others, and `max_by_key` returns the last.
    let containing = parse(table).filter(|mount| directory.starts_with(&mount.target));
    let mount = containing.max_by_key(|mount| mount.target.as_os_str().len())?;
    Some((mount.device, Path::new(&mount.source).join(directory.strip_prefix(&mount.target).ok()?)))
}

/// Returns the mounted path if it is below `directory`, whose path from the root of its file system is `source`.
fn path_below(mount: &Mount, source: &Path, directory: &Path) -> Option<MountedPath> {
    let deleted = mount.source.strip_suffix(DELETED);
    let path = Path::new(deleted.unwrap_or(&mount.source)).strip_prefix(source).ok()?;
    // A sandbox mounts a path onto itself to change its permissions. A link to that path can still be switched.
    if deleted.is_none() && mount.target == directory.join(path) {
        return None;
    }
    Some(MountedPath { path: path.to_owned(), is_deleted: deleted.is_some() })
}

/// Returns `None` for the process of another user, whose table is readable nevertheless.
fn read_view(process: &Path) -> Option<View> {
    let namespace = fs::read_link(process.join("ns/mnt")).ok()?;
    let root = fs::read_link(process.join("root")).ok()?;
    Some(View { namespace, root })
}

fn read_table(process: &Path) -> String {
    String::from_utf8_lossy(&fs::read(process.join("mountinfo")).unwrap_or_default()).into_owned()
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn mounts_are_compared_by_their_paths_within_the_file_system() {
        let own = "1 0 8:1 / / rw\n2 1 8:2 /my\\040data /srv rw\n";
        let (device, source) = locate(Path::new("/srv/shop"), own).unwrap();
        assert_eq!(device, "8:2");
        let other =
            "7 6 8:2 /my\\040data/shop/conf//deleted /volume rw\n8 6 8:2 /my\\040data/shops /other rw\n";
        let found: Vec<_> =
            parse(other).filter_map(|mount| path_below(&mount, &source, Path::new("/srv/shop"))).collect();
        assert_eq!(found, [MountedPath { path: "conf".into(), is_deleted: true }]);
    }

    #[test]
    fn mount_onto_itself_is_ignored_unless_its_source_is_deleted() {
        let is_found = |line| {
            parse(line).any(|mount| path_below(&mount, Path::new("/data"), Path::new("/srv")).is_some())
        };
        assert!(!is_found("7 6 8:2 /data/.conf.sync/1/files /srv/.conf.sync/1/files ro"));
        assert!(is_found("7 6 8:2 /data/.conf.sync/1/files /srv/conf ro"));
        assert!(is_found("7 6 8:2 /data/conf//deleted /srv/conf ro"));
    }
}

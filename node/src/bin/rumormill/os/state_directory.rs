//! The platform's directory for data that a program keeps between its runs.

use std::env;
use std::path::{Path, PathBuf};

/// Returns Rumormill's state directory, if the environment defines one. It may not exist yet.
///
/// The directory of another program's service is used only if `has_data` finds this program's data in it.
pub(crate) fn find(has_data: impl Fn(&Path) -> bool) -> Option<PathBuf> {
    // systemd lists the directories of a service like those of `PATH`.
    let of_service = env::var_os("STATE_DIRECTORY").and_then(|list| env::split_paths(&list).next());
    if let Some(path) = of_service
        && path.is_absolute()
        && (!is_of_another_service(&path) || has_data(&path))
    {
        return Some(path);
    }
    let named = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let of_user = if cfg!(windows) {
        named("LOCALAPPDATA")
    } else {
        named("XDG_STATE_HOME").or_else(|| named("HOME").map(|home| home.join(".local/state")))
    };
    Some(of_user?.join("rumormill"))
}

/// Returns `true` if this process has inherited `directory` from a service such as a CI runner.
fn is_of_another_service(directory: &Path) -> bool {
    let is_inherited = env::var("SYSTEMD_EXEC_PID").is_ok_and(|pid| pid != std::process::id().to_string());
    let name = directory.file_name().unwrap_or_default();
    is_inherited && !name.to_string_lossy().starts_with("rumormill")
}

//! The platform's directory for data that a program keeps between its runs.

use std::env;
use std::path::PathBuf;

/// Returns Rumormill's state directory, if the environment defines one. It may not exist yet.
pub(crate) fn find() -> Option<PathBuf> {
    // systemd lists the directories of a service like those of `PATH`.
    let of_service = env::var_os("STATE_DIRECTORY").and_then(|list| env::split_paths(&list).next());
    if let Some(path) = of_service.filter(|path| path.is_absolute()) {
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

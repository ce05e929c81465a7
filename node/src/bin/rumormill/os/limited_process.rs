//! Starts this binary as a child that limits its own resources. Only Linux can limit the memory, and can start the same
//! version after an upgrade has replaced the file.

#[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux applies the limits"))]
pub(crate) struct Limits {
    /// Maximum size of the heap, including the parts that the allocator has only reserved.
    pub(crate) memory_bytes: u64,
    pub(crate) cpu_seconds: Option<u64>,
}

#[cfg(target_os = "linux")]
mod system {
    use super::Limits;
    use rustix::process::{
        DumpableBehavior, Resource, Rlimit, Signal, getrlimit, set_dumpable_behavior,
        set_parent_process_death_signal, setrlimit,
    };
    use std::os::unix::process::CommandExt;
    use std::process::Command;

    /// Returns a command that starts this binary.
    pub(crate) fn own_command() -> Option<Command> {
        let mut command = Command::new("/proc/self/exe");
        command.arg0("rumormill");
        // By default, mimalloc reserves 1 GiB before the child can set its limit.
        command.env("MIMALLOC_ARENA_RESERVE", "32MiB");
        // The parent handles the signals of a terminal.
        command.process_group(0);
        Some(command)
    }

    /// Makes this process end with its parent, and without a core dump. Each step is optional, because a sandbox may
    /// forbid it.
    pub(crate) fn bind_to_parent() {
        let _ = set_parent_process_death_signal(Some(Signal::KILL));
        // If the machine or container runs out of memory first, the kernel must choose this process.
        let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
        let _ = set_dumpable_behavior(DumpableBehavior::NotDumpable);
    }

    /// Applies the limits to this process, unless its present ones are lower.
    pub(crate) fn restrict(limits: &Limits) {
        lower(Resource::Data, limits.memory_bytes);
        if let Some(seconds) = limits.cpu_seconds {
            lower(Resource::Cpu, seconds);
        }
    }

    fn lower(resource: Resource, limit: u64) {
        let present = getrlimit(resource);
        if present.current.is_none_or(|current| current > limit) {
            // Only a sandbox can forbid this, and templates must still work there.
            let _ = setrlimit(resource, Rlimit { current: Some(limit), ..present });
        }
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use super::Limits;
    use std::process::Command;

    pub(crate) fn own_command() -> Option<Command> {
        None
    }

    pub(crate) fn bind_to_parent() {}

    pub(crate) fn restrict(_limits: &Limits) {}
}

pub(crate) use system::{bind_to_parent, own_command, restrict};

//! One shell that runs a page's commands in turn, so that a variable from an earlier step affects the later ones.

use crate::examples::{read, spawn, write};
use crate::fixture::Group;
use crate::machines::run;
use crate::until;
use std::cell::Cell;

/// Reads the script `step` whenever it appears, and records its output. After an error, the shell exits.
const LOOP: &str = r#"trap "echo failed > finished" EXIT
    while :; do
        until [ -f step ]; do sleep 0.02; done
        mv step running
        . ./running > output 2>&1 < /dev/null
        echo $step_number > finished
    done"#;

pub(crate) struct Terminal {
    step_count: Cell<u32>,
    _shell: Group,
}

impl Terminal {
    pub(crate) fn open(machine: &str) -> Self {
        Self {
            step_count: Cell::new(0),
            _shell: spawn(&format!("exec ip netns exec {machine} sh -ec '{LOOP}'")),
        }
    }

    /// Runs a script, asserts that it succeeds, and returns its stdout and stderr.
    #[track_caller]
    pub(crate) fn run(&self, script: &str) -> String {
        let number = self.step_count.get() + 1;
        self.step_count.set(number);
        write("next", &format!("step_number={number}\n{script}\n"));
        run("mv next step");
        until(script, || {
            let finished = read("finished");
            assert_ne!(finished, "failed\n", "{script}\nprinted:\n{}", read("output"));
            (finished == format!("{number}\n")).then(|| read("output"))
        })
    }

    /// Starts a command that would occupy the terminal, with its output in the file `log`. Returns its process ID.
    pub(crate) fn start(&self, command: &str, log: &str) -> String {
        self.run(&format!("{} > {log} 2>&1 &\necho $!", command.trim()))
    }

    /// Repeats a script until its output contains `part` exactly `count` times.
    #[track_caller]
    pub(crate) fn wait_for_output(&self, script: &str, part: &str, count: usize) {
        until(&format!("{part:?} {count} times from {script}"), || {
            (self.run(&format!("{script} || true")).matches(part).count() == count).then_some(())
        });
    }
}

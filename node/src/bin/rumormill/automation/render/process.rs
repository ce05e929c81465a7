//! Runs the template engine in a child process with limited memory.
//!
//! A failed allocation aborts a process, and the engine's fuel does not cover all of its allocations. If the system
//! cannot start such a child, the engine runs in this process.
//!
//! The parent writes a [`Job`] to the child's stdin, and responds to each [`Message::Read`] until the job is finished.
//! Each value is sent as JSON, preceded by its length.

use super::engine::{Job, Outcome};
use super::queries::{Read, Reader, Response};
use crate::os::limited_process::{self, Limits};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read as _, Write};
use std::process::{Child, ExitCode, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, Once, PoisonError};
use tracing::warn;

/// The only argument of the child.
const FLAG: &str = "--run-templates";

/// The child's first output. It proves that the child is this program, and not, for example, its dynamic loader.
const READY: [u8; 9] = *b"templates";

/// The limits for the template of `render`, which the machine's operator has chosen.
const FILE_LIMITS: Limits = Limits { memory_bytes: 1 << 30, cpu_seconds: None };

/// The limits for the templates of a bundle. Unlike elapsed time, they do not depend on the load of the machine.
const BUNDLE_LIMITS: Limits = Limits { memory_bytes: 256 << 20, cpu_seconds: Some(10) };

/// A child that starts with its first job. It ends when this value is dropped, or when the thread that started it ends.
#[derive(Default)]
pub(crate) struct TemplateProcess {
    child: Option<Worker>,
}

struct Worker(Child);

/// A message from the child to its parent.
#[derive(Serialize, Deserialize)]
enum Message {
    Read(Read),
    Finished(Outcome),
}

/// The process could not finish a job.
#[derive(Debug, thiserror::Error)]
#[error(
    "the template {name} needs too much memory or time ({cause}); its memory is limited to {memory_mib} MiB"
)]
pub(super) struct Aborted {
    name: String,
    cause: String,
    memory_mib: u64,
}

impl TemplateProcess {
    pub(super) fn run(&mut self, job: &Job, reader: &Reader) -> Result<Outcome, Aborted> {
        let Some(mut worker) = self.child.take().or_else(Worker::start) else { return Ok(job.run(reader)) };
        match worker.run(job, reader) {
            Ok(outcome) => {
                self.child = Some(worker);
                Ok(outcome)
            }
            Err(error) => {
                let cause = match worker.stop() {
                    Ok(status) if error.kind() != ErrorKind::OutOfMemory => {
                        format!("its process ended with {status}")
                    }
                    _ => error.to_string(),
                };
                Err(Aborted { name: job.name.clone(), cause, memory_mib: limits(job).memory_bytes >> 20 })
            }
        }
    }
}

impl Worker {
    fn start() -> Option<Self> {
        static WARNING: Once = Once::new();
        let mut command = limited_process::own_command()?;
        command.arg(FLAG).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        match command.spawn().map(Self).and_then(Self::wait_until_ready) {
            Ok(worker) => Some(worker),
            Err(error) => {
                WARNING.call_once(|| {
                    warn!(
                        "failed to start a process for templates: {error}; rendering without a memory limit"
                    );
                });
                None
            }
        }
    }

    fn wait_until_ready(mut self) -> io::Result<Self> {
        let mut first = [0; READY.len()];
        self.0.stdout.as_mut().expect("stdout is piped").read_exact(&mut first)?;
        if first == READY { Ok(self) } else { Err(ErrorKind::InvalidData.into()) }
    }

    fn run(&mut self, job: &Job, reader: &Reader) -> io::Result<Outcome> {
        let stdin = self.0.stdin.as_mut().expect("stdin is piped");
        let stdout = self.0.stdout.as_mut().expect("stdout is piped");
        send(job, stdin)?;
        loop {
            match receive(stdout)? {
                Message::Read(read) => send(&*reader(read), stdin)?,
                Message::Finished(outcome) => return Ok(outcome),
            }
        }
    }

    fn stop(&mut self) -> io::Result<ExitStatus> {
        self.0.kill()?;
        self.0.wait()
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // This fails only if the child has already been reaped.
        let _ = self.stop();
    }
}

/// Runs jobs if this process is the child of a [`TemplateProcess`], and returns its exit code. Returns `None` in any
/// other process.
pub(crate) fn serve_if_requested() -> Option<ExitCode> {
    std::env::args_os().nth(1).filter(|first| first == FLAG)?;
    // The parent detects an error by the end of the output.
    let _ = serve();
    Some(ExitCode::FAILURE)
}

fn serve() -> io::Result<()> {
    limited_process::bind_to_parent();
    io::stdout().write_all(&READY)?;
    io::stdout().flush()?;
    loop {
        let job: Job = receive(&mut io::stdin())?;
        limited_process::restrict(&limits(&job));
        let outcome = job.run(&parent_reader());
        send(&Message::Finished(outcome), &mut io::stdout())?;
    }
}

fn limits(job: &Job) -> Limits {
    if job.bundle.is_some() { BUNDLE_LIMITS } else { FILE_LIMITS }
}

/// Returns a reader that sends each different read to the parent once. The data does not change during a job.
fn parent_reader() -> Reader {
    let responses = Mutex::new(BTreeMap::<Read, Arc<Response>>::new());
    Arc::new(move |read| {
        let mut responses = responses.lock().unwrap_or_else(PoisonError::into_inner);
        let response = responses.entry(read).or_insert_with_key(|read| {
            let sent = send(&Message::Read(read.clone()), &mut io::stdout());
            match sent.and_then(|()| receive(&mut io::stdin())) {
                Ok(response) => Arc::new(response),
                // Any substitute for the data would give a wrong output.
                Err(_) => std::process::exit(1),
            }
        });
        Arc::clone(response)
    })
}

fn send(value: &impl Serialize, pipe: &mut impl Write) -> io::Result<()> {
    let json = serde_json::to_vec(value)?;
    // Two writes would wake the other process twice.
    pipe.write_all(&[&json.len().to_ne_bytes()[..], &json].concat())?;
    pipe.flush()
}

fn receive<T: DeserializeOwned>(pipe: &mut impl io::Read) -> io::Result<T> {
    let mut length = [0; size_of::<usize>()];
    pipe.read_exact(&mut length)?;
    let length = usize::from_ne_bytes(length);
    let mut json = Vec::new();
    json.try_reserve_exact(length)?;
    pipe.take(length as u64).read_to_end(&mut json)?;
    Ok(serde_json::from_slice(&json)?)
}

//! Keeps the end of a command's output while forwarding all of it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, stderr, stdout};
use tokio::process::Child;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// A rollout keeps 1,024 bytes of a failure, which also include the command's name and exit status.
const TAIL_BYTES_MAX: usize = 768;

/// The last bytes of a child's stdout and stderr.
pub(super) struct ChildOutput {
    tail: Arc<Mutex<Vec<u8>>>,
    forwarder: JoinHandle<()>,
}

impl ChildOutput {
    /// Takes the child's pipes, and forwards them until they close. A daemon can therefore keep writing to them.
    pub(super) fn start(child: &mut Child) -> Self {
        let tail = Arc::default();
        let forward_stdout = forward(child.stdout.take(), stdout(), Arc::clone(&tail));
        let forward_stderr = forward(child.stderr.take(), stderr(), Arc::clone(&tail));
        let forwarder = tokio::spawn(async {
            tokio::join!(forward_stdout, forward_stderr);
        });
        Self { tail, forwarder }
    }

    /// Waits at most `grace` for the pipes to close, and returns the end of the output.
    pub(super) async fn finish(self, grace: Duration) -> String {
        let _ = timeout(grace, self.forwarder).await;
        String::from_utf8_lossy(&lock(&self.tail)).trim().to_owned()
    }
}

async fn forward(
    pipe: Option<impl AsyncRead + Unpin>,
    mut sink: impl AsyncWrite + Unpin,
    tail: Arc<Mutex<Vec<u8>>>,
) {
    let Some(mut pipe) = pipe else { return };
    let mut buffer = vec![0; 64 * 1_024];
    while let Ok(length @ 1..) = pipe.read(&mut buffer).await {
        append_to_tail(&mut lock(&tail), &buffer[..length]);
        // A closed log must not make the command fail.
        let _ = sink.write_all(&buffer[..length]).await;
        let _ = sink.flush().await;
    }
}

fn append_to_tail(tail: &mut Vec<u8>, bytes: &[u8]) {
    tail.extend_from_slice(bytes);
    tail.drain(..tail.len().saturating_sub(TAIL_BYTES_MAX));
}

fn lock(tail: &Mutex<Vec<u8>>) -> MutexGuard<'_, Vec<u8>> {
    tail.lock().unwrap_or_else(PoisonError::into_inner)
}

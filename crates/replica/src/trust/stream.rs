//! The type of all connections.

use tokio::io::{AsyncRead, AsyncWrite};

/// A bidirectional byte stream.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// A plaintext or TLS connection. It is boxed so that the code built on it is compiled only once.
pub type Stream = Box<dyn Connection>;

//! A plain HTTP client for tests that send thousands of requests. `Client` opens a connection for each request.

use crate::commands::Process;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

/// A keep-alive connection to a node that runs with `--insecure`.
pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    pub(crate) fn open(node: &Process) -> Self {
        Self(BufReader::new(TcpStream::connect(node.listen()).expect("connect")))
    }

    /// Sends one pipelined request for each API path. Returns the status codes and bodies. The requests must fit in
    /// the socket's buffers.
    pub(crate) fn send_all(&mut self, method: &str, paths: &[String], body: &str) -> Vec<(u16, String)> {
        let length = body.len();
        let headers =
            format!("host: localhost\r\ncontent-type: application/json\r\ncontent-length: {length}");
        let request = |path| format!("{method} /api/v1/{path} HTTP/1.1\r\n{headers}\r\n\r\n{body}");
        let requests: String = paths.iter().map(request).collect();
        self.0.get_mut().write_all(requests.as_bytes()).expect("send");
        paths.iter().map(|_| self.response()).collect()
    }

    fn response(&mut self) -> (u16, String) {
        let lines = self.0.by_ref().lines().map(|line| line.expect("a header line"));
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        let length = head.iter().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.expect("a content length").parse().expect("a number")];
        self.0.read_exact(&mut body).expect("a body");
        (head[0][9..12].parse().expect("a status code"), String::from_utf8(body).expect("UTF-8"))
    }
}

//! Small servers that run in the test process: backends, and a proxy that alternates between nodes.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

/// A server that handles each connection on its own thread. It stops listening when it is dropped.
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    is_stopped: Arc<AtomicBool>,
}

impl Server {
    /// Starts an HTTP server that responds to every request with a Prometheus comment that contains its address.
    pub(crate) fn backend(listen: &str) -> Self {
        Self::start(listen, |mut stream| {
            read_head(&mut stream)?;
            let body = Self::body(stream.local_addr()?);
            let response = format!(
                "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(response.as_bytes())
        })
    }

    /// Starts an HTTP server that responds with the status in the request's path, such as `/503`. The path `/302/503`
    /// redirects there.
    pub(crate) fn status_echo() -> Self {
        Self::start("127.0.0.1:0", |mut stream| {
            let head = read_head(&mut stream)?;
            let head = String::from_utf8_lossy(&head);
            let path = head.split(' ').nth(1).unwrap_or_default();
            let path = path.trim_start_matches('/');
            let (status, next) = path.split_once('/').unwrap_or((path, ""));
            let response = format!(
                "HTTP/1.1 {status} Status\r\nLocation: /{next}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
            );
            stream.write_all(response.as_bytes())
        })
    }

    /// Returns the body with which the backend at `address` responds.
    pub(crate) fn body(address: SocketAddr) -> String {
        format!("# {address}\n")
    }

    /// Starts an HTTP proxy that forwards each request to the next of `targets` that accepts a connection.
    pub(crate) fn alternating(targets: Vec<String>) -> Self {
        let requests = AtomicUsize::new(0);
        Self::start("127.0.0.1:0", move |mut client| {
            let mut head = read_head(&mut client)?;
            // Allow one request per connection, so that the next request goes to another target.
            head.truncate(head.len() - 2);
            head.extend(b"Connection: close\r\n\r\n");
            let first = requests.fetch_add(1, Ordering::Relaxed);
            let mut order = targets.iter().cycle().skip(first % targets.len()).take(targets.len());
            let server = order.find_map(|target| TcpStream::connect(target).ok());
            let mut server = server.ok_or(io::ErrorKind::ConnectionRefused)?;
            server.write_all(&head)?;
            let mut from_client = client.try_clone()?;
            let mut to_server = server.try_clone()?;
            thread::spawn(move || relay(&mut from_client, &mut to_server));
            relay(&mut server, &mut client)
        })
    }

    fn start(listen: &str, serve: impl Fn(TcpStream) -> io::Result<()> + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind(listen).expect("a free port");
        let server = Self { address: listener.local_addr().expect("an address"), is_stopped: Arc::default() };
        let serve = Arc::new(serve);
        let is_stopped = server.is_stopped.clone();
        thread::spawn(move || {
            for stream in listener.incoming().take_while(|_| !is_stopped.load(Ordering::SeqCst)).flatten() {
                let serve = serve.clone();
                thread::spawn(move || serve(stream));
            }
        });
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::SeqCst);
        // Wake the thread that accepts connections. This fails if another connection has already done so.
        let _ = TcpStream::connect(self.address);
    }
}

fn read_head(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    let mut byte = [0];
    while !head.ends_with(b"\r\n\r\n") {
        stream.read_exact(&mut byte)?;
        head.extend(byte);
    }
    Ok(head)
}

/// Copies data until either side closes, and then closes the receiving side.
fn relay(from: &mut TcpStream, to: &mut TcpStream) -> io::Result<()> {
    let copied = io::copy(from, to);
    to.shutdown(Shutdown::Both).and(copied.map(drop))
}

//! A file server for the prebuilt dashboard. The files are embedded, so no request can reach the disk or a node.

use crate::content_type::content_type;
use brotli_decompressor::Decompressor;
use rumormill_page::FILES;
use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    thread,
    time::Duration,
};

/// Maximum size of a request's line and headers. A browser also sends the cookies of other servers on the loopback address.
const REQUEST_BYTES_MAX: u64 = 256 * 1024;

/// Time limit for each read and write. Browsers open spare connections that may never carry a request.
const IO_TIMEOUT: Duration = Duration::from_secs(30);

struct Response {
    status: &'static str,
    content_type: &'static str,
    body: Vec<u8>,
}

/// Responds to one request on each connection. Never returns.
pub(crate) fn serve(listener: &TcpListener) {
    for stream in listener.incoming().flatten() {
        // An error affects only its own connection, which is closed.
        let _ = thread::Builder::new().spawn(move || respond(&stream));
    }
}

fn respond(mut stream: &TcpStream) -> io::Result<()> {
    stream.set_read_timeout(Some(IO_TIMEOUT))?;
    stream.set_write_timeout(Some(IO_TIMEOUT))?;
    let request_line = read_request(stream)?;
    let mut words = request_line.split(' ');
    let method = words.next().unwrap_or_default();
    let target = words.next().unwrap_or_default();
    let Response { status, content_type, body } = match method {
        "GET" | "HEAD" => find_file(target)?,
        _ => error_response("501 Not Implemented"),
    };
    let length = body.len();
    let head = format!(
        "HTTP/1.1 {status}\r\ncontent-type: {content_type}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n"
    );
    stream.write_all(head.as_bytes())?;
    if method != "HEAD" {
        stream.write_all(&body)?;
    }
    Ok(())
}

/// Returns the first line of a request, and discards its headers. Closing a socket with unread data would reset the connection.
fn read_request(stream: &TcpStream) -> io::Result<String> {
    let mut lines = BufReader::new(stream.take(REQUEST_BYTES_MAX)).split(b'\n');
    let request_line = lines.next().ok_or(io::ErrorKind::UnexpectedEof)??;
    for header in lines {
        if header?.trim_ascii().is_empty() {
            break;
        }
    }
    Ok(String::from_utf8_lossy(&request_line).into_owned())
}

fn find_file(target: &str) -> io::Result<Response> {
    let path = target.split('?').next().unwrap_or_default();
    let name = if path == "/" { "index.html" } else { path.strip_prefix('/').unwrap_or_default() };
    let mut body = Vec::new();
    if let Some(content) = embedded(&format!("{name}.br")) {
        // Not every browser accepts Brotli without TLS.
        Decompressor::new(content, 4_096).read_to_end(&mut body)?;
    } else if let Some(content) = embedded(name) {
        body.extend(content);
    } else {
        return Ok(error_response("404 Not Found"));
    }
    Ok(Response { status: "200 OK", content_type: content_type(name), body })
}

fn embedded(name: &str) -> Option<&'static [u8]> {
    let (_, content) = FILES.iter().find(|(embedded_name, _)| *embedded_name == name)?;
    Some(content)
}

fn error_response(status: &'static str) -> Response {
    Response { status, content_type: "text/plain; charset=utf-8", body: status.into() }
}

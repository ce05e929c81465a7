//! Embeds a node in a service that already has an axum server.
//!
//! The service and the node run in one process and listen on separate ports. Request handlers read and write
//! replicated state through a `NodeHandle`, which is cheap to clone.
//!
//! `cargo run -p rumormill-node --example in_axum`

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use rumormill_node::{ChangeError, Node, NodeHandle};
use serde_json::Value;
use std::error::Error;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Builds the service's routes. Greetings are counted in a counter that all instances share.
fn service(node: NodeHandle) -> Router {
    Router::new().route("/greet/{name}", get(greet)).route("/flags", get(flags)).with_state(node)
}

async fn greet(
    State(node): State<NodeHandle>,
    Path(name): Path<String>,
) -> Result<String, (StatusCode, String)> {
    let greeted = node.increment("greeted", 1).await.map_err(error_response)?;
    Ok(format!("Hello {name}, you are number {greeted}\n"))
}

async fn flags(State(node): State<NodeHandle>) -> Result<Json<Value>, (StatusCode, String)> {
    let flags = node.keys("flags/").await.map_err(|error| error_response(error.into()))?;
    Ok(Json(flags.into_iter().map(|entry| (entry.key, entry.value)).collect()))
}

fn error_response(error: ChangeError) -> (StatusCode, String) {
    let status = match error {
        ChangeError::Stopped(_) | ChangeError::Left => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::BAD_REQUEST,
    };
    (status, error.to_string())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    run().await
}

async fn run() -> Result<(), Box<dyn Error>> {
    let node = Node::builder().name("embedded").listen("127.0.0.1:0").start().await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    println!("service on http://{address}, node on {}", node.url());

    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let serving = axum::serve(listener, service(node.clone())).with_graceful_shutdown(async {
        // Also shut down if the sender is dropped.
        let _ = stopped.await;
    });
    let serving = tokio::spawn(serving.into_future());

    node.set("flags/new-checkout", true).await?;
    let first = http_get(address, "/greet/Ada").await?;
    let second = http_get(address, "/greet/Grace").await?;
    let flags = http_get(address, "/flags").await?;
    print!("{first}\n{second}\n{flags}\n");
    for (response, expected) in
        [(first, "Ada, you are number 1"), (second, "number 2"), (flags, r#"{"flags/new-checkout":true}"#)]
    {
        if !response.contains(expected) {
            return Err(format!("expected {expected} in the response: {response}").into());
        }
    }

    // Stop the service first, because it depends on the node. Then leave the cluster gracefully.
    drop(stop);
    serving.await??;
    node.leave().await?;
    node.shutdown().await;
    Ok(())
}

async fn http_get(address: std::net::SocketAddr, path: &str) -> Result<String, Box<dyn Error>> {
    let mut stream = TcpStream::connect(address).await?;
    let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    Ok(response)
}

#[cfg(test)]
mod tests {
    #[tokio::test]
    async fn example_runs_to_completion() {
        let run = super::run();
        let limit = std::time::Duration::from_secs(60);
        tokio::time::timeout(limit, run).await.expect("example timed out").expect("example failed");
    }
}

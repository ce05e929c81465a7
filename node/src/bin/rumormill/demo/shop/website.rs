//! The shop itself: an HTTP server that fails with an invalid configuration, and its staged consumer.

use hyper::header::{CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use rumormill_api::demo::shop::{CONFIG_KEY, SERVICE, apply_response, new_consumer, render_home_page};
use rumormill_api::exact::Json;
use rumormill_node::NodeHandle;
use rumormill_node::client::Client;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

const CONNECTIONS_MAX: usize = 64;

const RETRY_DELAY: Duration = Duration::from_millis(200);

#[derive(Clone)]
pub(super) struct Website {
    node: NodeHandle,
    /// The value of a rollout, which takes precedence over the key.
    staged: watch::Sender<Option<Json>>,
}

impl Website {
    pub(super) fn new(node: NodeHandle) -> Self {
        Self { node, staged: watch::Sender::new(None) }
    }

    /// Serves the home page at every path, until the future is dropped.
    pub(super) async fn serve(&self, listener: TcpListener) {
        let mut connections = JoinSet::new();
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                sleep(RETRY_DELAY).await;
                continue;
            };
            let website = self.clone();
            let service = service_fn(move |_| website.clone().respond());
            connections.spawn(
                http1::Builder::new()
                    .timer(TokioTimer::new())
                    .serve_connection(TokioIo::new(stream), service),
            );
            if connections.len() == CONNECTIONS_MAX {
                connections.join_next().await;
            }
        }
    }

    /// Receives staged values until the future is dropped.
    pub(super) async fn consume(&self, client: Client) {
        let mut state = new_consumer();
        loop {
            let Ok(view) = client.poll_consumer(SERVICE, &state).await else {
                self.staged.send_replace(None);
                state.failed = state.applied.take().or(state.failed);
                sleep(RETRY_DELAY).await;
                continue;
            };
            self.staged.send_replace(apply_response(&mut state, view));
        }
    }

    /// Returns the value of a rollout, if the shop uses one.
    pub(super) fn staged(&self) -> Option<Json> {
        self.staged.borrow().clone()
    }

    async fn respond(self) -> hyper::http::Result<Response<String>> {
        let (status, text) = match self.render_home_page().await {
            Ok(text) => (StatusCode::OK, text + "\n"),
            Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}\n")),
        };
        Response::builder()
            .status(status)
            .header(CONTENT_TYPE, "text/plain; charset=utf-8")
            .header(X_CONTENT_TYPE_OPTIONS, "nosniff")
            .body(text)
    }

    async fn render_home_page(&self) -> anyhow::Result<String> {
        let config = match self.staged() {
            Some(staged) => Some(staged),
            None => self.node.get_as(CONFIG_KEY).await?,
        };
        render_home_page(config.as_ref(), self.node.id()).map_err(anyhow::Error::msg)
    }
}

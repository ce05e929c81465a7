//! The shop itself: an HTTP server that fails with an invalid configuration, and its staged consumer.

use anyhow::{Context, ensure};
use hyper::header::{CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use rumormill_api::exact::Json;
use rumormill_api::rollouts::ConsumerBody;
use rumormill_node::NodeHandle;
use rumormill_node::client::Client;
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

pub(super) const SERVICE: &str = "shop";

pub(super) const CONFIG_KEY: &str = "shop/config";

const CONNECTIONS_MAX: usize = 64;

const RETRY_DELAY: Duration = Duration::from_millis(200);

pub(super) fn good_config() -> Value {
    json!({ "banner": "Free delivery", "pool_size": 20 })
}

pub(super) fn bad_config() -> Value {
    json!({ "banner": "Free delivery", "pool_size": 0 })
}

#[derive(Deserialize)]
#[serde(expecting = "an object with banner and pool_size")]
struct Config {
    banner: String,
    pool_size: u32,
}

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

    /// Receives staged values until the future is dropped. A value takes effect immediately, so there is no reload to wait for.
    pub(super) async fn consume(&self, client: Client) {
        let mut state = ConsumerBody::default();
        state.service = SERVICE.to_owned();
        state.keys = vec![CONFIG_KEY.to_owned()];
        loop {
            let Ok(view) = client.poll_consumer(SERVICE, &state).await else {
                self.staged.send_replace(None);
                state.failed = state.applied.take().or(state.failed);
                sleep(RETRY_DELAY).await;
                continue;
            };
            state.received = view.staged.as_ref().map(|staged| staged.rollout.clone());
            let staged = if state.received == state.failed { None } else { view.staged };
            state.applied = staged.as_ref().map(|staged| staged.rollout.clone());
            self.staged.send_replace(staged.map(|staged| staged.value));
        }
    }

    async fn respond(self) -> hyper::http::Result<Response<String>> {
        let (status, text) = match self.render_home_page().await {
            Ok(text) => (StatusCode::OK, text),
            Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}\n")),
        };
        Response::builder()
            .status(status)
            .header(CONTENT_TYPE, "text/plain; charset=utf-8")
            .header(X_CONTENT_TYPE_OPTIONS, "nosniff")
            .body(text)
    }

    async fn render_home_page(&self) -> anyhow::Result<String> {
        let staged = self.staged.borrow().clone();
        let value = match staged {
            Some(staged) => serde_json::from_str(staged.0.get())?,
            None => self.node.get(CONFIG_KEY).await?.context("the configuration is missing")?,
        };
        let config: Config = serde_json::from_value(value).context("invalid configuration")?;
        ensure!(config.pool_size > 0, "pool_size must be at least 1");
        Ok(format!("Welcome to the shop on {}. {}\n", self.node.id(), config.banner))
    }
}

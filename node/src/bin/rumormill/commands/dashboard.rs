//! `rumormill dashboard`: opens a node's dashboard in a browser.
//!
//! If the cluster has a key, the link contains a single-use login code issued by the node.

use crate::args::DashboardArgs;
use crate::os::browser::open_in_browser;
use crate::support::connect::{self, print_json};
use crate::support::exit::ExitError;
use crate::support::output::print;
use anyhow::{Context, ensure};
use hyper::StatusCode;
use rumormill_api::demo::gossip::Topic;
use rumormill_api::{CodeBody, CodeView, Role};
use rumormill_node::client::{Client, ClientError};
use rumormill_node::http::{TUNNEL_URL, export_dashboard, tunnel_command};
use rumormill_node::trust::Claims;
use serde::de::IgnoredAny;
use serde_json::json;
use std::io::{IsTerminal, stdout};
use std::path::Path;
use std::time::Duration;

pub(crate) async fn run(args: DashboardArgs) -> anyhow::Result<()> {
    if let Some(directory) = &args.export {
        return export(directory, args.target.json);
    }
    if let Some(name) = &args.session_name {
        Claims::new(args.role)
            .named(name)
            .map_err(|error| ExitError::usage(format!("invalid --name: {error}")))?;
    }
    let client = connect::client(&args.target)?;
    let code = create_login_code(&client, args.role, args.session_name.clone(), None)
        .await
        .map_err(connect::explain_client_error)?;
    ensure!(
        args.session_name.is_none() || code.is_some(),
        "cannot record a name, because the node has no cluster key; omit --name"
    );
    if code.is_none() && args.role != Role::Admin {
        eprintln!(
            "warning: the node runs without a cluster key, so it ignores --role and gives the dashboard full access"
        );
    }
    let needs_tunnel = refuses_browsers(&client).await;
    let tunnel = needs_tunnel.then(|| tunnel_command(client.url().strip_prefix("http://")));
    let url = if needs_tunnel { TUNNEL_URL } else { client.url() };
    let link = format_link(url, code.as_deref(), None);
    if let Some(command) = &tunnel {
        eprintln!("{}", tunnel_advice(client.url(), command));
    }
    if args.target.json {
        return print_json(&json!({ "url": link, "tunnel": tunnel }));
    }
    print(&format!("{link}\n"))?;
    if !args.no_open && !needs_tunnel && stdout().is_terminal() && !open_in_browser(&link) {
        println!("Failed to start a browser. Open the link manually.");
    }
    Ok(())
}

/// Returns a login code, or `None` if the cluster has no key. It can be used once and expires after `lifetime`, or
/// after one minute by default.
pub(crate) async fn create_login_code(
    client: &Client,
    role: Role,
    name: Option<String>,
    lifetime: Option<Duration>,
) -> Result<Option<String>, ClientError> {
    let ttl_ms = lifetime.map(|lifetime| u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX));
    let mut body = CodeBody::new(role);
    body.ttl_ms = ttl_ms;
    body.name = name;
    let made: CodeView = client.send(hyper::Method::POST, "codes", Some(&body)).await?;
    Ok(made.code)
}

/// Returns a link to the dashboard at `url`, which signs in with `code` and opens `topic`.
pub(crate) fn format_link(url: &str, code: Option<&str>, topic: Option<Topic>) -> String {
    let route = topic.map(Topic::route).unwrap_or_default();
    match code {
        Some(code) => format!("{url}/#code={code}{route}"),
        None if route.is_empty() => format!("{url}/"),
        None => format!("{url}/#{route}"),
    }
}

/// Returns `true` if a browser, which cannot use the cluster key, would not even be asked for a token. Only the node knows which
/// host names it allows. A proxy that forwards only the nodes' own connections has no such route.
async fn refuses_browsers(client: &Client) -> bool {
    let response = client.clone().without_credentials().get::<IgnoredAny>("status").await;
    match response {
        Ok(_) => false,
        Err(error) => {
            !matches!(error.status(), Some(StatusCode::UNAUTHORIZED | StatusCode::SERVICE_UNAVAILABLE))
        }
    }
}

fn tunnel_advice(url: &str, command: &str) -> String {
    format!(
        "The node refuses browsers at {url}. The link below works through this tunnel:\n\n  {command}\n\n\
         The link works once, within a minute; repeat this command for a new one.\n\
         For access without a tunnel, see docs/operate/security.md.\n"
    )
}

fn export(directory: &Path, is_json: bool) -> anyhow::Result<()> {
    let name = directory.display();
    export_dashboard(directory).with_context(|| format!("failed to export the dashboard to {name}"))?;
    if is_json {
        return print_json(&json!({ "directory": name.to_string() }));
    }
    eprintln!("exported the dashboard to {name}; serve that directory with any web server");
    Ok(())
}

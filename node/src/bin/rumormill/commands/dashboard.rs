//! `rumormill dashboard`: opens a node's dashboard in a browser.
//!
//! If the cluster has a key, the link contains a single-use login code issued by the node.

use crate::args::DashboardArgs;
use crate::support::connect;
use crate::support::exit::ExitError;
use crate::support::output::print;
use anyhow::{Context, ensure};
use rumormill_api::{CodeView, NamedCodeBody, Role};
use rumormill_node::client::{Client, ClientError};
use rumormill_node::http::export_dashboard;
use rumormill_node::trust::Claims;
use std::io::{IsTerminal, stdout};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

pub(crate) async fn run(args: DashboardArgs) -> anyhow::Result<()> {
    if let Some(directory) = &args.export {
        return export(directory);
    }
    if let Some(name) = &args.session_name {
        Claims::new(args.role)
            .named(name)
            .map_err(|error| ExitError::usage(format!("invalid --name: {error}")))?;
    }
    let client = connect::client(&args.target)?;
    let link = create_login_link(&client, args.role, args.session_name.clone(), None)
        .await
        .map_err(connect::explain_client_error)?;
    ensure!(
        args.session_name.is_none() || link.contains("#code="),
        "cannot record a name, because the node has no cluster key; omit --name"
    );
    print(&format!("{link}\n"))?;
    if !args.no_open && stdout().is_terminal() && !open_in_browser(&link) {
        println!("Failed to start a browser. Open the link manually.");
    }
    Ok(())
}

/// Returns a link to the node's dashboard. Its login code can be used once and expires after `lifetime`, or
/// after one minute by default.
pub(crate) async fn create_login_link(
    client: &Client,
    role: Role,
    name: Option<String>,
    lifetime: Option<Duration>,
) -> Result<String, ClientError> {
    let ttl_ms = lifetime.map(|lifetime| u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX));
    let body = NamedCodeBody { role, ttl_ms, name };
    let made: CodeView = client.send(hyper::Method::POST, "codes", Some(&body)).await?;
    let code = made.code.map_or_else(String::new, |code| format!("#code={code}"));
    Ok(format!("{}/{code}", client.url()))
}

/// Opens `url` in the default browser. Returns `false` if the system's launcher cannot be started.
pub(crate) fn open_in_browser(url: &str) -> bool {
    let (program, arguments) = crate::os::browser_launcher();
    let mut command = Command::new(program);
    command.args(arguments).arg(url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().is_ok()
}

fn export(directory: &Path) -> anyhow::Result<()> {
    let name = directory.display();
    export_dashboard(directory).with_context(|| format!("failed to export the dashboard to {name}"))?;
    eprintln!("exported the dashboard to {name}; serve that directory with any web server");
    Ok(())
}

//! `rumormill service`: registers, removes and lists services. Health checks can be declared only in a node's
//! configuration.

use super::connect::{Method, client, explain, print_json};
use crate::args::ServiceCommand;
use crate::support::output::{print, table};
use rumormill_api::{ServiceBody, ServiceList, ServiceView};
use rumormill_node::client::query_value;

pub(crate) async fn run(command: ServiceCommand) -> anyhow::Result<()> {
    let (answer, name, target) = match command {
        ServiceCommand::Add { name, port, address, tag, health, reason, ttl_ms, target } => {
            let (tags, reason) = (tag.into_iter().collect(), reason.unwrap_or_default());
            let body = ServiceBody { name, health, reason, address, port, tags, ttl_ms };
            (client(&target)?.send(Method::POST, "services", Some(&body)).await, Some(body.name), target)
        }
        ServiceCommand::Remove { name, target } => {
            let path = format!("services/{}", query_value(&name));
            (client(&target)?.send(Method::DELETE, &path, None::<&()>).await, Some(name), target)
        }
        ServiceCommand::List { name, target } => (client(&target)?.get("services").await, name, target),
    };
    let mut list: ServiceList = answer.map_err(explain)?;
    list.services.retain(|service| name.as_ref().is_none_or(|name| *name == service.name));
    if target.json {
        return print_json(&list);
    }
    let rows: Vec<_> = list.services.into_iter().map(row).collect();
    print(&table(["SERVICE", "NODE", "HEALTH", "ADDRESS", "PORT", "TAGS", "REASON"], &rows))
}

fn row(service: ServiceView) -> [String; 7] {
    let ServiceView { name, node, health, address, port, tags, reason, .. } = service;
    let tags: Vec<String> = tags.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let port = port.map_or_else(String::new, |port| port.to_string());
    [name, node.to_string(), health.to_string(), address.unwrap_or_default(), port, tags.join(","), reason]
}

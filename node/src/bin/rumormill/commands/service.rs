//! `rumormill service`: registers, removes and lists services.

use crate::args::ServiceCommand;
use crate::support::advice::with_flags;
use crate::support::connect::{client, explain_client_error, print_json};
use crate::support::output::{print, table};
use rumormill_api::{InstanceBody, InstanceList, InstanceView, StatusView};
use rumormill_core::Service;
use rumormill_core::service_name;
use rumormill_node::client::{Client, query_value};

const NO_ADDRESS: &str = "this node is outbound-only, so the instance has no address, and DNS and templates omit it; \
                          add it again with --address";

pub(crate) async fn run(command: ServiceCommand) -> anyhow::Result<()> {
    let (response, name, target) = match command {
        ServiceCommand::Add {
            name,
            id,
            port,
            address,
            tag,
            label,
            health,
            reason,
            ttl_ms,
            persist,
            no_persist,
            checks,
            target,
        } => {
            let tags = tag.into_iter().map(|tag| (tag.name, tag.value)).collect();
            let reason = reason.unwrap_or_default();
            let mut body = InstanceBody::from(Service { name, health, reason, address, port, tags, ttl_ms });
            body.id = id;
            body.labels = (!label.is_empty()).then_some(label);
            body.persist = (persist || no_persist).then_some(persist);
            body.checks = checks.to_check_bodies();
            let client = client(&target)?;
            let mut response = client.register(&body).await;
            if let Ok(list) = &mut response
                && body.address.is_none()
                && is_outbound_only(&client).await
            {
                list.warnings.push(NO_ADDRESS.to_owned());
            }
            (response, Some(body.name), target)
        }
        ServiceCommand::Remove { name: id, target } => {
            let client = client(&target)?;
            // A node always knows its own instances.
            let before = client
                .clone()
                .accepting_partial_data(true)
                .instances()
                .await
                .map_err(explain_client_error)?;
            let response = client.deregister(&id).await;
            // Other nodes may use the same ID for another service.
            let remains = |old: &InstanceView| {
                response
                    .iter()
                    .flat_map(|list| &list.instances)
                    .any(|instance| instance.node == old.node && instance.id == old.id)
            };
            let removed = before.into_iter().find(|old| old.id == id && !remains(old));
            (response, Some(removed.map_or(id, |removed| removed.name)), target)
        }
        ServiceCommand::List { name, target } => {
            let path = match &name {
                Some(name) => format!("services?name={}", query_value(name)),
                None => "services".to_owned(),
            };
            (client(&target)?.get(&path).await, name, target)
        }
    };
    let mut list: InstanceList = response.map_err(explain_client_error)?;
    list.instances
        .retain(|instance| name.as_ref().is_none_or(|name| service_name::is_same(&instance.name, name)));
    for warning in &list.warnings {
        eprintln!("warning: {}", with_flags(warning));
    }
    if target.json {
        return print_json(&list);
    }
    // Scripts may read the columns by position, so the ID column appears only if it adds information.
    let has_ids = list.instances.iter().any(|instance| instance.id != instance.name);
    let rows = list.instances.into_iter().map(instance_row);
    print(&if has_ids {
        let rows: Vec<_> = rows.collect();
        table(["SERVICE", "NODE", "HEALTH", "ADDRESS", "PORT", "ID", "TAGS", "REASON"], &rows)
    } else {
        let rows: Vec<_> = rows
            .map(|[name, node, health, address, port, _, tags, reason]| {
                [name, node, health, address, port, tags, reason]
            })
            .collect();
        table(["SERVICE", "NODE", "HEALTH", "ADDRESS", "PORT", "TAGS", "REASON"], &rows)
    })
}

async fn is_outbound_only(client: &Client) -> bool {
    client.get::<StatusView>("status").await.is_ok_and(|status| status.address.is_none())
}

fn instance_row(instance: InstanceView) -> [String; 8] {
    let InstanceView { name, id, node, health, address, port, tags, reason, .. } = instance;
    let tags: Vec<String> = tags.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let port = port.map_or_else(String::new, |port| port.to_string());
    [
        name,
        node.to_string(),
        health.to_string(),
        address.unwrap_or_default(),
        port,
        id,
        tags.join(","),
        reason,
    ]
}

//! `rumormill leaf`.

use crate::args::{LeafCommand, LeafGrantArgs, TargetNode};
use crate::os::files::make_stdout_private;
use crate::support::connect::{Method, client, explain_client_error, print_json};
use crate::support::exit::ExitError;
use crate::support::output::{format_age, natural_sort_key, print, replace_control_characters, table};
use anyhow::{Context, ensure};
use rumormill_api::inventory::MachineHealth;
use rumormill_api::leaves::{LeafGrant, LeafList, LeafRemoval, LeafView, NewLeaf};
use rumormill_core::{NodeId, service_name};
use rumormill_node::client::{ClientError, query_value};
use rumormill_node::leaf_uplink::LeafFile;
use serde_json::json;

pub(crate) async fn run(command: LeafCommand) -> anyhow::Result<()> {
    match command {
        LeafCommand::Add { grant, hubs } => add(&grant, hubs).await,
        LeafCommand::Set(grant) => set(&grant).await,
        LeafCommand::List { target } => list(&target).await,
        LeafCommand::Remove { name, target } => remove(&name, &target).await,
    }
}

/// Like [`explain_client_error`], for the routes of leaves.
pub(super) fn explain_leaf_error(error: ClientError) -> anyhow::Error {
    match &error {
        ClientError::Refused(problem) if problem.status == 422 => ExitError::usage(error),
        _ => explain_client_error(error),
    }
}

async fn add(args: &LeafGrantArgs, hubs: Vec<String>) -> anyhow::Result<()> {
    let name = &args.name;
    let client = client(&args.target)?;
    make_stdout_private();
    let added = client.send(Method::POST, &format!("leaves/{name}"), Some(&grant_of(args))).await;
    let leaf: NewLeaf = added.map_err(explain_leaf_error)?;
    let printed = print(&LeafFile::encode(name, leaf, hubs));
    printed.with_context(|| {
        format!("failed to write the file; run `rumormill leaf remove {name}`, and add the leaf again")
    })
}

async fn set(args: &LeafGrantArgs) -> anyhow::Result<()> {
    let name = &args.name;
    let client = client(&args.target)?;
    let page: LeafList = client.get(&format!("leaves?after={name}:")).await.map_err(explain_leaf_error)?;
    let mut grant = grant_of(args);
    let leaf = page.leaves.into_iter().find(|leaf| leaf.name == name.as_str());
    let previous = leaf.map(|leaf| leaf.grant).unwrap_or_default();
    if grant.prefixes.is_empty() {
        grant.prefixes.clone_from(&previous.prefixes);
    }
    if grant.services.is_empty() {
        grant.services.clone_from(&previous.services);
    }
    let changed = client.send(Method::PUT, &format!("leaves/{name}"), Some(&grant)).await;
    let grant: LeafGrant = changed.map_err(explain_leaf_error)?;
    warn_of_withdrawals(name, &previous, &grant);
    if args.target.json {
        return print_json(&grant);
    }
    print(&format!(
        "{name} now has the prefixes {} and the services {}\n",
        format_list(&grant.prefixes),
        format_list(&grant.services)
    ))
}

fn warn_of_withdrawals(name: &NodeId, previous: &LeafGrant, grant: &LeafGrant) {
    for prefix in &previous.prefixes {
        if !grant.prefixes.iter().any(|kept| prefix.starts_with(kept)) {
            eprintln!(
                "warning: {name} loses keys under '{}'. Its templates that read them fail; see `rumormill deploy status`",
                replace_control_characters(prefix)
            );
        }
    }
    for service in &previous.services {
        if !grant.services.iter().any(|kept| service_name::is_same(kept, service)) {
            eprintln!(
                "warning: {name} loses the service '{service}', so it stops deploying it and reporting its health"
            );
        }
    }
}

async fn list(target: &TargetNode) -> anyhow::Result<()> {
    let client = client(target)?.reusing_connections();
    let mut leaves = Vec::new();
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page: LeafList =
            client.get(&format!("leaves?after={}", query_value(&after))).await.map_err(explain_leaf_error)?;
        leaves.extend(page.leaves);
        next = page.next;
    }
    leaves.sort_by_cached_key(|leaf| natural_sort_key(&leaf.name));
    if target.json {
        return print_json(&json!({ "leaves": leaves }));
    }
    if leaves.is_empty() {
        eprintln!("note: the cluster has no leaves; add one with `rumormill leaf add`");
        return Ok(());
    }
    let rows: Vec<_> = leaves.iter().map(format_row).collect();
    print(&table(["LEAF", "HUB", "CHANGED", "PREFIXES", "SERVICES", "REPORTS"], &rows))
}

async fn remove(name: &NodeId, target: &TargetNode) -> anyhow::Result<()> {
    let removed = client(target)?.send(Method::DELETE, &format!("leaves/{name}"), None::<&()>).await;
    let removal: LeafRemoval = removed.map_err(explain_leaf_error)?;
    if target.json {
        print_json(&removal)?;
    }
    let hubs: Vec<&str> = removal.unconfirmed_hubs.iter().map(NodeId::as_str).collect();
    ensure!(
        hubs.is_empty(),
        "the removal of {name} is recorded, but these hubs have not confirmed it and may still serve the leaf: {}; repeat the \
         command once they are reachable and synced, or exclude a retired hub with `rumormill forget`",
        hubs.join(", ")
    );
    if target.json { Ok(()) } else { print(&format!("removed {name}; no hub admits it\n")) }
}

fn grant_of(args: &LeafGrantArgs) -> LeafGrant {
    let mut grant = LeafGrant::default();
    grant.prefixes.clone_from(&args.prefixes);
    grant.services.clone_from(&args.services);
    grant
}

fn format_row(leaf: &LeafView) -> [String; 6] {
    let mut reports = Vec::new();
    for (key, machine) in &leaf.machines {
        let revision = machine.revision.as_deref().unwrap_or("-");
        let health = match machine.health {
            None | Some(MachineHealth::Up) => String::new(),
            Some(health) => format!(" [{}: {}]", machine.service, health.as_str()),
        };
        reports.push(format!("{key} {} (runs {revision}){health}", machine.state.as_str()));
    }
    let cells = [
        leaf.name.clone(),
        leaf.hub.as_ref().map_or("offline".to_owned(), NodeId::to_string),
        leaf.changed_us.map_or("never connected".to_owned(), |at_us| format_age(at_us / 1_000)),
        format_list(&leaf.grant.prefixes),
        format_list(&leaf.grant.services),
        format_list(&reports),
    ];
    cells.map(|cell| replace_control_characters(&cell))
}

fn format_list(items: &[String]) -> String {
    if items.is_empty() { "-".to_owned() } else { items.join(", ") }
}

//! `rumormill keyring`: shows which cluster keys the nodes use, so that an operator can see when it is safe
//! to remove an old key during rotation.
//!
//! Each member is queried directly at its advertised address.

use super::connect::{client, explain, print_json};
use crate::args::Target;
use crate::support::output::{natural_key, print, table};
use rumormill_api::{MemberList, StatusView};
use serde::Serialize;
use std::collections::BTreeMap;

/// Usage of one cluster key across the members.
#[derive(Debug, Default, Serialize)]
struct KeyUsage {
    /// Public identifier of the key. It does not reveal the secret.
    key: String,
    nodes: usize,
    /// Nodes that have no other key and would be locked out if this one were removed.
    only_key_of: Vec<String>,
}

pub(crate) async fn run(target: &Target) -> anyhow::Result<()> {
    let client = client(target)?;
    let MemberList { members } = client.get("members").await.map_err(explain)?;
    let mut held = BTreeMap::<String, KeyUsage>::new();
    let mut unknown = Vec::new();
    for member in members.iter().filter(|member| member.status.is_active()) {
        let status = match &member.address {
            Some(address) => client.at_member(address).map_err(explain)?.get("status").await.ok(),
            None if member.is_self => client.get("status").await.ok(),
            None if member.is_outbound_only() => None,
            // A browser client has no cluster key.
            None => continue,
        };
        let Some(StatusView { keys, .. }) = status else {
            unknown.push(member.id.to_string());
            continue;
        };
        for key in &keys {
            let entry = held
                .entry(key.clone())
                .or_insert_with(|| KeyUsage { key: key.clone(), ..KeyUsage::default() });
            entry.nodes += 1;
            if keys.len() == 1 {
                entry.only_key_of.push(member.id.to_string());
            }
        }
    }
    unknown.extend(
        members.iter().filter(|member| !member.status.is_active()).map(|member| member.id.to_string()),
    );
    let mut held: Vec<KeyUsage> = held.into_values().collect();
    if target.json {
        return print_json(&serde_json::json!({ "keys": held, "unknown": unknown }));
    }
    for usage in &mut held {
        usage.only_key_of.sort_by_cached_key(|name| natural_key(name));
    }
    unknown.sort_by_cached_key(|name| natural_key(name));
    let rows: Vec<_> = held
        .iter()
        .map(|held| [held.key.clone(), held.nodes.to_string(), held.only_key_of.join(", ")])
        .collect();
    print(&table(["KEY", "NODES", "ONLY KEY OF"], &rows))?;
    if !unknown.is_empty() {
        print(&format!(
            "\nNo key information for {}: the node is down, is outbound-only, or accepts none of your keys.\n",
            unknown.join(", ")
        ))?;
    }
    Ok(())
}

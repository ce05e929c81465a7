//! `rumormill owners`: prints the nodes that own a key on one line. With `--watch`, prints a new line on each
//! change.

use crate::args::OwnersArgs;
use crate::automation::subscription;
use crate::os::files::stdout_closed;
use crate::support::connect::{client, explain_client_error};
use rumormill_api::OwnerList;
use rumormill_core::NodeId;
use rumormill_node::client::key_path;
use serde_json::json;

pub(crate) async fn run(args: &OwnersArgs) -> anyhow::Result<()> {
    let path = format!("owners/{}?n={}", key_path(&args.key), args.owner_count);
    let mut last = None;
    let mut show = |list: OwnerList| {
        // Skip duplicates, because the node resends the current list after a reconnection.
        if last.as_ref() != Some(&list) {
            let names: Vec<&str> = list.owners.iter().map(NodeId::as_str).collect();
            println!("{}", if args.target.json { json!(list).to_string() } else { names.join(" ") });
            last = Some(list);
        }
    };
    if !args.watch {
        let list: OwnerList = client(&args.target)?.get(&path).await.map_err(explain_client_error)?;
        anyhow::ensure!(
            !list.owners.is_empty(),
            "no owner found: {} sees no healthy node; see `rumormill status`",
            args.target.url
        );
        show(list);
        return Ok(());
    }
    tokio::select! {
        error = subscription::watch_values(&path, &args.target, show) => Err(error),
        () = stdout_closed() => Ok(()),
    }
}

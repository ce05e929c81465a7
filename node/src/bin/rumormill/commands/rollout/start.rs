//! `rumormill rollout start`: previews a rollout, and then starts exactly that one.

use super::{describe, diff, follow};
use crate::args::{RolloutStartArgs, parse};
use crate::support::advice::with_flags;
use crate::support::connect::{client, count_with_noun, explain_client_error, print_json};
use crate::support::exit::ExitError;
use crate::support::input;
use crate::support::output::print;
use crate::support::terminal::{Progress, confirm};
use anyhow::{anyhow, bail};
use rumormill_api::exact::EntryView;
use rumormill_api::exact::Json;
use rumormill_api::rollouts::{RolloutRequest, RolloutStart};
use rumormill_api::shell::operand;
use rumormill_node::client::{Client, ClientError, key_path};
use serde_json::json;
use std::path::PathBuf;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    String,
    Json,
    Bytes,
}

pub(super) async fn run(args: &RolloutStartArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let key = &args.key;
    let mut request = dry_run_request(&client, args).await?;
    let preview = send_start_request(&client, key, &request).await?;
    show_preview(&preview, &request, args)?;
    print_warnings(&preview);
    if !preview.obstacles.is_empty() {
        let details: Vec<_> = preview.obstacles.iter().map(|obstacle| obstacle.detail.as_str()).collect();
        bail!("cannot start the rollout:\n{}", describe::indent(&details.join("\n")));
    }
    if args.dry_run {
        return Ok(());
    }
    if !args.yes {
        let nodes = preview.rollout.waves.iter().flatten().count();
        confirm(&format!("roll out {key} to {}", count_with_noun(nodes as u64, "node")))?;
    }
    request.plan = Some(preview.plan);
    request.dry_run = false;
    let rollout = send_start_request(&client, key, &request).await?.rollout;
    let id = &rollout.id;
    if args.detach && args.target.json {
        return print_json(&rollout);
    }
    if args.detach {
        return print(&format!(
            "started rollout {id}; see `rumormill rollout status --follow {argument}`\n",
            argument = operand(&key)
        ));
    }
    if !args.target.json {
        eprintln!(
            "started rollout {id}; Ctrl-C leaves it running, and `rumormill rollout abort {argument}` stops it",
            argument = operand(&key)
        );
    }
    follow::print_progress_until_end(rollout, &args.target).await
}

async fn dry_run_request(client: &Client, args: &RolloutStartArgs) -> anyhow::Result<RolloutRequest> {
    let encoding = choose_encoding(client, args).await?;
    let value = read_value(&args.value, encoding).map_err(ExitError::usage)?;
    let mut request = RolloutRequest::new(&args.service, value);
    request.binary = encoding == Encoding::Bytes;
    request.waves = args.waves.clone();
    request.soak_ms = args.soak_ms;
    request.deadline_ms = args.deadline_ms;
    request.warm_up_ms = args.warm_up_ms;
    request.repair = args.repair;
    request.alone = args.alone;
    request.without = args.excluded_nodes.clone();
    request.unchecked = args.allow_missing_checks;
    request.dry_run = true;
    Ok(request)
}

/// Returns the encoding that a flag selects, or else that of the current value, which the consumers expect.
async fn choose_encoding(client: &Client, args: &RolloutStartArgs) -> anyhow::Result<Encoding> {
    let key = &args.key;
    let current: EntryView = match client.get(&format!("keys/{}", key_path(key))).await {
        Ok(entry) => entry,
        Err(ClientError::Refused(problem)) if problem.status == 404 => {
            return Err(ExitError::not_found(format!(
                "'{key}' has no value that a rollout could revert to; create it with `rumormill set`"
            )));
        }
        Err(error) => return Err(explain_client_error(error)),
    };
    let encoding = if args.as_string {
        Encoding::String
    } else if args.value_json {
        Encoding::Json
    } else if args.as_bytes || current.binary {
        Encoding::Bytes
    } else if current.value.0.get().starts_with('"') {
        Encoding::String
    } else {
        Encoding::Json
    };
    Ok(encoding)
}

fn read_value(argument: &str, encoding: Encoding) -> Result<Json, String> {
    let path = match argument.strip_prefix('@') {
        Some(path) => Some(parse::path_with_home_expanded(path.as_ref())?),
        None if argument == "-" && !input::follows_separator(argument) => Some(PathBuf::from("-")),
        None => None,
    };
    if encoding == Encoding::Bytes {
        let bytes = match path {
            Some(path) => input::read_binary_value(&path)?,
            None => argument.into(),
        };
        return Ok(json!(bytes).into());
    }
    let text = match path {
        Some(path) => input::read_value(&path)?,
        None => argument.to_owned(),
    };
    if encoding == Encoding::String {
        return Ok(json!(text).into());
    }
    serde_json::from_str(&text)
        .map_err(|error| format!("the new value is not JSON ({error}); to store a string, use --string"))
}

async fn send_start_request(
    client: &Client,
    key: &str,
    request: &RolloutRequest,
) -> anyhow::Result<RolloutStart> {
    let _progress = Progress::start_timer("checking the participants");
    client.start_rollout(key, request).await.map_err(|error| match &error {
        ClientError::Refused(problem) if problem.status == 400 => ExitError::usage(error),
        ClientError::Refused(problem) if problem.status != 504 => explain_client_error(error),
        _ if request.dry_run => explain_client_error(error),
        _ => anyhow!(
            "{error}; the rollout may have started, so check `rumormill rollout status {argument}`",
            argument = operand(&key)
        ),
    })
}

/// Prints the change and the waves. They are the result of a dry run, and otherwise go to stderr with the prompt.
fn show_preview(
    preview: &RolloutStart,
    request: &RolloutRequest,
    args: &RolloutStartArgs,
) -> anyhow::Result<()> {
    if args.target.json && args.dry_run {
        return print_json(preview);
    }
    if args.target.json && args.yes {
        return Ok(());
    }
    let old = preview.stable.as_ref().map(|value| diff::comparable_text(value, preview.stable_binary));
    let new = diff::comparable_text(&request.value, request.binary);
    let change = describe::indent(&diff::format_changed_lines(old.as_deref(), &new));
    let text = format!("{}\n{change}\n\n{}", args.key, describe::format_plan(&preview.rollout));
    if args.dry_run {
        return print(&text);
    }
    eprintln!("{text}");
    Ok(())
}

fn print_warnings(preview: &RolloutStart) {
    for warning in preview.warnings.iter().flatten() {
        eprintln!("warning: {}", with_flags(&warning.detail));
    }
}

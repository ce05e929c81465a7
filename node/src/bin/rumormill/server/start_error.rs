//! Turns a node's start errors into messages that name the flag to change.

use super::data_dir;
use crate::support::exit::ExitError;
use anyhow::anyhow;
use rumormill_disk::OpenError;
use rumormill_node::StartError;
use std::io;

/// Like [`explain`], for a node whose operator has not chosen its data directory.
pub(super) fn explain_with_default_data_dir(error: StartError) -> anyhow::Error {
    match error {
        StartError::Disk { source: OpenError::Refused(_), .. } => {
            ExitError::usage(format!("cannot use the default data directory {error}; {}", data_dir::ADVICE))
        }
        StartError::Disk { source: OpenError::InUse, folder } => anyhow!(
            "{}: another node with this name is running, or has continued with this data; stop that node, or start an empty one with \
             another --name",
            folder.display()
        ),
        error => explain(error),
    }
}

pub(crate) fn explain(error: StartError) -> anyhow::Error {
    match error {
        StartError::Listen { listen, source } if source.kind() == io::ErrorKind::AddrInUse => anyhow!(
            "{listen} is in use by another program; choose another port with --listen, or stop that program"
        ),
        StartError::Listen { listen, source } => {
            anyhow!("cannot listen on {listen} ({source}); choose another address with --listen")
        }
        StartError::Disk { folder, source: OpenError::Foreign { cluster, node } } => anyhow!(
            "{}: the data belongs to node '{node}' of cluster '{cluster}'; start with these names only if this is that node. \
             To inspect a copy, add --adopt-data and another --cluster. To rename the node, add --adopt-data and --join. \
             If the cluster was rebuilt from a backup, move the directory away instead",
            folder.display()
        ),
        StartError::Disk { .. } => anyhow!("{error}"),
        StartError::Name { .. } => ExitError::usage(format!("{error}; choose another with --name")),
        StartError::Advertise(local) => {
            let example = format!("--advertise http://THIS-HOST:{}", local.port());
            ExitError::usage(format!("{error}; set one with --advertise, for example {example}"))
        }
        StartError::NoKey(why) => ExitError::usage(format!(
            "nodes without a cluster key must be reachable only from their own machine, but {why} exposes them to others"
        )),
        StartError::OutOfReach(_) => ExitError::usage(format!(
            "{error}; listen on an address that the other nodes can reach, for example --listen 0.0.0.0:7700 --advertise \
             http://THIS-HOST:7700, or use --outbound-only if they cannot reach this machine"
        )),
        StartError::OutboundOnlyAdvertises => {
            ExitError::usage(format!("{error}; remove --advertise or --outbound-only"))
        }
        StartError::NotOutboundOnly(_) => {
            ExitError::usage(format!("{error}; add --outbound-only, or remove the setting"))
        }
        StartError::TunnelWithoutKey => ExitError::usage(format!(
            "{error}; remove --insecure, create a key with `rumormill keygen`, and copy it to all machines of the cluster"
        )),
        StartError::NotForLeaf(_) => {
            ExitError::usage(format!("{error}; remove that from its flags and its configuration file"))
        }
        StartError::UnfitHub => ExitError::usage(format!(
            "{error}; create them with `rumormill keygen` and `rumormill keygen --fleet-key-file FILE`"
        )),
        StartError::NoHub => {
            ExitError::usage(format!("{error}; pass two members that it can reach with --join"))
        }
        StartError::Page(_) => ExitError::usage(format!("{error}; `cargo xtask bundle` builds one in dist/")),
        error => ExitError::usage(error),
    }
}

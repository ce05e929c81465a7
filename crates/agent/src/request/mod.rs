//! The requests that change the state of a node.
//!
//! A request is a sequence of short calls to the agent. Between them, it may wait for the first sync, for peers or for the
//! disk, while the agent handles other input. Each request is therefore a future. It needs no runtime, because it waits only
//! through the driver's [`Session`].

mod session;
mod write_key;
mod confirmed_write;
mod rollback;
mod purge;
mod revoke;
mod instances;
mod membership;
mod held;
mod fleet;

pub use confirmed_write::{ACKS_MAX, AckCounts, ConfirmError, Confirmed, ConfirmedWrite};
pub use fleet::{
    AbortRollout, ChunkedArchive, Deploy, ForgetMachine, GrantLeaf, LeafError, RemoveLeaf, ReportMachine,
    RestoreLeaves, ResumeDeployment, ResumeStall, RollBackBundle, StartRollout, UploadChunks,
};
pub use held::{BeginRestore, DecideError, DecideHeld, DismissHold, FinishRestore};
pub use instances::{
    Deregister, DeregisterCheck, Heartbeat, Publish, Register, RegisterCheck, SetHealth, SetMaintenance,
    SetNodeMaintenance, Withdraw,
};
pub use membership::{AcceptDataLoss, Drain, Forget, Leave, SetTags};
pub use purge::{PurgeKey, PurgePrefix};
pub use revoke::Revoke;
pub use rollback::{RollBackKey, RollBackPrefix};
pub use session::{ENTRIES_PER_CALL, Request, Session, WAIT_MAX, require_ready, save};
pub use write_key::{WriteKey, WriteKeys};

macro_rules! list_requests {
    ($($name:ident,)*) => {
        /// The types that implement [`Request`]. The simulator's operator matches on this enum, so a new request does not
        /// compile until the swarm tests it.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum RequestKind {
            $($name,)*
        }

        impl RequestKind {
            pub const ALL: &[Self] = &[$(Self::$name,)*];
        }

        $(impl session::Listed for $name {})*
    };
}

list_requests! {
    WriteKey,
    WriteKeys,
    ConfirmedWrite,
    RollBackKey,
    RollBackPrefix,
    PurgeKey,
    PurgePrefix,
    StartRollout,
    AbortRollout,
    UploadChunks,
    Deploy,
    RollBackBundle,
    ReportMachine,
    ForgetMachine,
    ResumeDeployment,
    ResumeStall,
    Revoke,
    Register,
    Deregister,
    Publish,
    Withdraw,
    SetHealth,
    Heartbeat,
    SetMaintenance,
    SetNodeMaintenance,
    RegisterCheck,
    DeregisterCheck,
    SetTags,
    Drain,
    Leave,
    Forget,
    AcceptDataLoss,
    BeginRestore,
    DecideHeld,
    DismissHold,
    GrantLeaf,
    RemoveLeaf,
    RestoreLeaves,
    FinishRestore,
}

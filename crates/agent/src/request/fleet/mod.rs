//! The requests that concern rollouts, deployments and leaves.

mod start_rollout;
pub(super) mod abort;
mod upload;
mod deploy;
mod revisions;
mod inventory;
mod resume;
mod leaves;

pub use abort::AbortRollout;
pub use deploy::{ChunkedArchive, Deploy};
pub use inventory::{ForgetMachine, ReportMachine};
pub use leaves::{GrantLeaf, LeafError, RemoveLeaf, RestoreLeaves};
pub use resume::{ResumeDeployment, ResumeStall};
pub use revisions::RollBackBundle;
pub use start_rollout::StartRollout;
pub use upload::UploadChunks;

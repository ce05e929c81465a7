//! The methods of an agent that concern the [fleet](crate::fleet).

mod rollouts;
mod deployments;
mod leaves;
pub(crate) mod revisions;

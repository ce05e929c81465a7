//! The methods of an agent that concern the [fleet](crate::fleet).

mod leaves;
pub(crate) mod revisions;

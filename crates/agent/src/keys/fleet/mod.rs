//! The stored formats of the [fleet](crate::fleet) that lower layers read too, such as backups.

pub(crate) mod bundle;
pub(crate) mod chunks;
pub(crate) mod leaves;

//! Records a node's activity for watchers, dashboards, metrics and the log.

pub(crate) mod log;
pub(crate) mod timings;
pub(crate) mod subscription;

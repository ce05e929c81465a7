//! The standard `process_*` metrics, which the Prometheus library collects only on Linux.

use prometheus::Registry;

#[cfg(target_os = "linux")]
pub(crate) fn register_process_metrics(registry: &Registry) -> prometheus::Result<()> {
    registry.register(Box::new(prometheus::process_collector::ProcessCollector::for_self()))
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn register_process_metrics(_registry: &Registry) -> prometheus::Result<()> {
    Ok(())
}

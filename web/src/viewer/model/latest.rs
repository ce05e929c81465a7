//! The data that the viewer keeps from the worker's reports.

use super::log::Log;
use crate::protocol::paths::PathSymbols;
use crate::protocol::series::Series;
use crate::protocol::service::ServiceFrame;
use crate::protocol::{Branch, Detail, Mark, Row, Spread, Suspect, Totals, ViewData, WriteLine};

/// The cluster's state at the playback position, and its history.
#[derive(Clone, Debug, Default)]
pub struct Latest {
    /// The ID of the simulation that the worker's last report described. It differs from `Viewer::run` until the
    /// worker has started a newly requested simulation.
    pub run: u32,
    /// The simulated time of the worker's last report, in microseconds.
    pub now_us: u64,
    /// See [`Frame::event`](crate::protocol::Frame::event).
    pub event: Option<u64>,
    /// The furthest simulated time that playback has reached in the history that is being played, in
    /// microseconds.
    pub end_us: u64,
    pub branches: Vec<Branch>,
    /// The index in `branches` of the alternative history that is being played.
    pub branch: u32,
    /// The state of each node in the worker's last report.
    pub marks: Vec<Mark>,
    /// The recent writes whose propagation is tracked, newest first.
    pub writes: Vec<WriteLine>,
    /// The additional data that the selected visualisation needs, such as a matrix.
    pub view_data: ViewData,
    /// How far the latest write has spread through the cluster.
    pub spread: Spread,
    /// The number of groups into which network partitions have split the cluster.
    pub partition_sides: u32,
    /// The kinds of network fault that the cluster diagram currently shows, so that its legend can explain
    /// them.
    pub fault_symbols: PathSymbols,
    /// Whether the open recording lacks the data to tell if some node has received the highlighted write.
    pub has_unknown: bool,
    /// The cluster's traffic and event counters since the run started.
    pub totals: Totals,
    /// The details of the node shown in the inspector.
    pub detail: Option<Box<Detail>>,
    /// The rows on the visible page of the node table.
    pub rows: Vec<Row>,
    /// The node that the most peers suspect of having failed, and the number of those peers.
    pub suspect: Option<Suspect>,
    /// The state of the simulated service, if the run has one.
    pub service: Option<ServiceFrame>,
    pub log: Log,
    /// The samples and operations that the time bar's chart shows.
    pub series: Series,
}

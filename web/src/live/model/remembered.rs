//! Data that nodes recorded, including before the dashboard was opened: incidents, per-minute member counts
//! and recent events.
//!
//! The observed node has no record of the time before it started, or of its own outages. The two other
//! members with the longest uptime fill these gaps.

use crate::live::model::feed::Line;
use crate::live::model::incidents::{self, APART_US};
use crate::live::model::troubles::{self, Trouble};
use rumormill_api::{IncidentView, MinuteView};
use rumormill_core::{NodeId, sort::sort};
use std::rc::Rc;

/// Maximum number of closed incident groups that are kept after nodes stop reporting them.
const KEPT_MAX: usize = 512;

/// The role of a node that is queried for its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The node to which the dashboard is connected.
    Observed,
    /// The member with the longest uptime, other than the observed node.
    Oldest,
    /// The other member with the second-longest uptime. It has recorded the outages of `Oldest`.
    SecondOldest,
}

/// The incidents that one node has recorded.
#[derive(Debug, PartialEq, Eq)]
struct Testimony {
    witness: NodeId,
    incidents: Vec<IncidentView>,
}

/// The records fetched from nodes. The arrays are indexed by [`Source`].
#[derive(Debug, Clone, Default)]
pub struct Remembered {
    /// Each source's incidents, or `None` if it has not responded or is too old to record incidents.
    testimonies: [Option<Rc<Testimony>>; 3],
    /// The deduplicated and grouped incidents: ongoing ones first, then newest first. A closed incident is
    /// kept even if the node that recorded it restarts or is no longer queried.
    pub troubles: Rc<Vec<Trouble>>,
    /// For each source, the node's name and its per-minute member counts, oldest first.
    pub minutes: [Option<(NodeId, Rc<Vec<MinuteView>>)>; 2],
    /// The observed node's recorded events, oldest first, which extend the event feed into the past. `None`
    /// before the first response.
    pub events: Option<Rc<Vec<Rc<Line>>>>,
}

impl Remembered {
    /// Stores the incidents that `witness` has recorded, and recomputes the incident groups.
    pub fn note_incidents(&mut self, source: Source, witness: NodeId, incidents: Vec<IncidentView>) {
        let testimony = Some(Rc::new(Testimony { witness, incidents }));
        if self.testimonies[source as usize] == testimony {
            return;
        }
        self.testimonies[source as usize] = testimony;
        let Some(observed) = &self.testimonies[0] else { return };
        let told = self.testimonies.iter().flatten().map(|it| (&it.witness, &it.incidents));
        let over = self.troubles.iter().filter(|it| !incidents::lasts(it.first())).take(KEPT_MAX);
        let all = told.chain(over.map(|it| (&it.witness, &it.incidents)));
        let all = all.flat_map(|(witness, incidents)| incidents.iter().map(move |it| (it, witness)));
        self.troubles = Rc::new(troubles::grouped(incidents::distinct(all, &observed.incidents)));
    }

    /// Returns the data that remains valid after a switch to another node: the closed incidents.
    pub fn handed_over(&self) -> Self {
        let over = self.troubles.iter().filter(|it| !incidents::lasts(it.first()));
        Self { troubles: Rc::new(over.cloned().collect()), ..Self::default() }
    }

    /// Returns the sorted names of the nodes whose incident records are used, or `None` until the observed
    /// node has responded.
    pub fn witnesses(&self) -> Option<Vec<&str>> {
        self.testimonies[0].as_ref()?;
        let asked = self.testimonies.iter().flatten().map(|it| &it.witness);
        let mut names: Vec<&str> =
            asked.chain(self.troubles.iter().map(|it| &it.witness)).map(NodeId::as_str).collect();
        sort(&mut names);
        names.dedup();
        Some(names)
    }

    /// Returns the ongoing incident of member `id`, and the node that recorded it.
    pub fn of_member(&self, id: &NodeId) -> Option<(&IncidentView, &NodeId)> {
        self.troubles.iter().find_map(|trouble| {
            let incident = trouble.incidents.iter().find(|it| incidents::is_absence_of(it, id))?;
            Some((incident, &trouble.witness))
        })
    }

    /// Returns the per-minute member counts, oldest first. Minutes from before the observed node's first
    /// record come from the member with the longest uptime.
    pub fn minutes(&self) -> impl Iterator<Item = (&NodeId, &MinuteView)> + Clone {
        let of = |source: usize| {
            self.minutes[source].iter().flat_map(|(node, all)| all.iter().map(move |it| (node, it)))
        };
        let first_us = of(0).next().map_or(u64::MAX, |(_, first)| first.until_us);
        of(1).filter(move |(_, minute)| minute.until_us + APART_US < first_us).chain(of(0))
    }
}

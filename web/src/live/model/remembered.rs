//! What nodes remember of the time before the page was opened: incidents, minutes, and the last events. The observed node
//! knows nothing of the time before its start, or of its own troubles; the two other members that have run longest fill that in.
//! Pure.

use crate::live::model::feed::Line;
use crate::live::model::incidents::{self, APART_US};
use crate::live::model::troubles::{self, Trouble};
use rumormill_api::{IncidentView, MinuteView};
use rumormill_core::{NodeId, sort::sort};
use std::rc::Rc;

/// How many troubles are kept that nobody tells any longer. A guess: more than anybody reads.
const KEPT_MAX: usize = 512;

/// Who is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The observed node.
    Observed,
    /// The other member that has run longest.
    Oldest,
    /// The next one: it knows the troubles of that one.
    SecondOldest,
}

/// The incidents that one node remembers.
#[derive(Debug, PartialEq, Eq)]
struct Testimony {
    witness: NodeId,
    incidents: Vec<IncidentView>,
}

/// The answers, by [`Source`].
#[derive(Debug, Clone, Default)]
pub struct Remembered {
    /// None from a node that has not told, or is too old to.
    testimonies: [Option<Rc<Testimony>>; 3],
    /// What they come to: the troubles that last, then the others, the newest first. What was over stays, also when
    /// its witness restarts or is asked no more.
    pub troubles: Rc<Vec<Trouble>>,
    /// Minutes, oldest first, and whose they are.
    pub minutes: [Option<(NodeId, Rc<Vec<MinuteView>>)>; 2],
    /// What happened at the observed node before what the feed holds, oldest first; none before it told.
    pub events: Option<Rc<Vec<Rc<Line>>>>,
}

impl Remembered {
    /// Takes in the incidents that a node remembers.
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

    /// What of it holds through another node: the troubles that are over.
    pub fn handed_over(&self) -> Self {
        let over = self.troubles.iter().filter(|it| !incidents::lasts(it.first()));
        Self { troubles: Rc::new(over.cloned().collect()), ..Self::default() }
    }

    /// Who told of incidents, by name; none before the observed node has.
    pub fn witnesses(&self) -> Option<Vec<&str>> {
        self.testimonies[0].as_ref()?;
        let asked = self.testimonies.iter().flatten().map(|it| &it.witness);
        let mut names: Vec<&str> =
            asked.chain(self.troubles.iter().map(|it| &it.witness)).map(NodeId::as_str).collect();
        sort(&mut names);
        names.dedup();
        Some(names)
    }

    /// The incident of a member that has not ended, and who saw it.
    pub fn of_member(&self, id: &NodeId) -> Option<(&IncidentView, &NodeId)> {
        self.troubles.iter().find_map(|trouble| {
            let incident = trouble.incidents.iter().find(|it| incidents::is_absence_of(it, id))?;
            Some((incident, &trouble.witness))
        })
    }

    /// The minutes of the observed node, and before them those of the other one.
    pub fn minutes(&self) -> impl Iterator<Item = (&NodeId, &MinuteView)> + Clone {
        let of = |source: usize| {
            self.minutes[source].iter().flat_map(|(node, all)| all.iter().map(move |it| (node, it)))
        };
        let first_us = of(0).next().map_or(u64::MAX, |(_, first)| first.until_us);
        of(1).filter(move |(_, minute)| minute.until_us + APART_US < first_us).chain(of(0))
    }
}

//! What nodes remember of the time before the page was opened: incidents, minutes, and the last events. The observed node
//! knows nothing of the time before its start, or of its own troubles; the two other members that have run longest fill that in.
//! Pure.

use crate::live::model::feed::Line;
use crate::live::model::incidents::{self, APART_US, Testimony};
use crate::live::model::troubles::{self, Trouble};
use rumormill_api::{IncidentView, MinuteView};
use rumormill_core::{NodeId, sort::sort};
use std::rc::Rc;

/// Of how many witnesses the page keeps what they tell no longer. A guess.
const FORMER_MAX: usize = 8;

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

/// The answers, by [`Source`].
#[derive(Debug, Clone, Default)]
pub struct Remembered {
    /// None from a node that has not told, or is too old to.
    testimonies: [Option<Rc<Testimony>>; 3],
    /// What was over and is told no longer, because its witness has restarted or is asked no more; the latest first.
    former: Vec<Rc<Testimony>>,
    /// What they come to: the troubles that last, then the others, the newest first.
    pub troubles: Rc<Vec<Trouble>>,
    /// Minutes, oldest first, and whose they are.
    pub minutes: [Option<(NodeId, Rc<Vec<MinuteView>>)>; 2],
    /// What happened at the observed node before what the feed holds, oldest first; none before it told.
    pub events: Option<Rc<Vec<Rc<Line>>>>,
}

impl Remembered {
    /// Takes in the incidents that a node remembers.
    pub fn note_incidents(&mut self, source: Source, witness: NodeId, incidents: Vec<IncidentView>) {
        let testimony = Rc::new(Testimony { witness, incidents });
        match self.testimonies[source as usize].replace(Rc::clone(&testimony)) {
            Some(before) if before == testimony => return,
            Some(before) => {
                let is_told = |it| before.witness == testimony.witness && testimony.incidents.contains(it);
                let lost = before.incidents.iter().filter(|it| !incidents::lasts(it) && !is_told(*it));
                let lost = Testimony { witness: before.witness.clone(), incidents: lost.cloned().collect() };
                if !lost.incidents.is_empty() {
                    self.former.insert(0, Rc::new(lost));
                    self.former.truncate(FORMER_MAX);
                }
            }
            None => {}
        }
        let mut all = self.all();
        let distinct = all.next().map(|observed| incidents::distinct(observed, all));
        self.troubles = Rc::new(troubles::grouped(distinct.unwrap_or_default()));
    }

    /// The observed node's first; none before that one has told.
    fn all(&self) -> impl Iterator<Item = &Testimony> {
        let all = self.testimonies.iter().flatten().chain(&self.former);
        all.map(Rc::as_ref).filter(|_| self.testimonies[0].is_some())
    }

    /// Who told of incidents, by name.
    pub fn witnesses(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.all().map(|it| it.witness.as_str()).collect();
        sort(&mut names);
        names.dedup();
        names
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

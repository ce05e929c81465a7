//! What nodes remember of the time before the page was opened: incidents, minutes, and the last events. The observed node
//! knows nothing of the time before its start, or of its own troubles; the two other members that have run longest fill that in.
//! Pure.

use crate::format::{age, at_least, listed};
use crate::live::model::feed::Line;
use rumormill_api::{IncidentView, MinuteView};
use rumormill_core::{
    NodeId,
    sort::{sort, sort_by},
};
use std::rc::Rc;

/// Two nodes that notice the same do so at most so far apart, in microseconds. A guess.
const APART_US: u64 = 5_000_000;

/// A first check takes less, in microseconds. A guess.
const FIRST_CHECK_US: u64 = 1_000_000;

/// How a service's incident ends for a node that has lost the service's node.
const GONE: &str = "gone with its node";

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
    /// Incidents; none from a node that has not told, or is too old to.
    pub incidents: [Option<Rc<Vec<IncidentView>>>; 3],
    /// Who told them.
    pub witnesses: [Option<NodeId>; 3],
    /// Minutes, oldest first, and whose they are.
    pub minutes: [Option<(NodeId, Rc<Vec<MinuteView>>)>; 2],
    /// What happened at the observed node before what the feed holds, oldest first; none before it told.
    pub events: Option<Rc<Vec<Rc<Line>>>>,
}

impl Remembered {
    /// Each incident once, with who told it: those that last, then the others, the newest first.
    fn incidents(&self) -> Vec<WitnessedIncident<'_>> {
        let mut all: Vec<WitnessedIncident<'_>> = Vec::new();
        for (source, (told, witness)) in self.incidents.iter().zip(&self.witnesses).enumerate() {
            let known = all.len();
            for other in told.iter().flat_map(|told| told.iter()) {
                // What lasts for another one says nothing of what is over here.
                match all[..known]
                    .iter_mut()
                    .find(|(ours, _)| is_same(ours, other) && (lasts(ours) || !lasts(other)))
                {
                    Some(ours) => complete(ours, other, witness.as_ref()),
                    // How things stand now is the observed node's to say.
                    None if source == 0 || other.until_us.is_some() => {
                        all.push((other.clone(), witness.as_ref()))
                    }
                    None => {}
                }
            }
        }
        sort_by(&mut all, |(a, _), (b, _)| (is_open(b), b.since_us).cmp(&(is_open(a), a.since_us)));
        all
    }

    /// The incident of a member that has not ended.
    pub fn of_member(&self, id: &NodeId) -> Option<WitnessedIncident<'_>> {
        self.incidents().into_iter().find(|(it, _)| it.node == *id && it.service.is_none() && lasts(it))
    }

    /// Each trouble once: those that last, then the others, the newest first. Incidents that begin and end together, alike and
    /// before the same witness, are one trouble.
    pub fn troubles(&self) -> Vec<Trouble<'_>> {
        let mut troubles: Vec<Trouble<'_>> = Vec::new();
        // A service is down from its node's start until its first check.
        let is_start = |it: &IncidentView| {
            it.service.is_some()
                && it.began_earlier
                && it.until_us.is_some_and(|us| us < it.since_us + FIRST_CHECK_US)
        };
        let all = self.incidents();
        let is_missed =
            |node: &NodeId| all.iter().any(|(it, _)| it.node == *node && it.service.is_none() && lasts(it));
        // That a witness lost sight of a service ends no outage of which the whole is known.
        let is_part = |part: &IncidentView| {
            part.then.as_deref() == Some(GONE)
                && all.iter().any(|(whole, _)| {
                    is_same(whole, part)
                        && whole.state == part.state
                        && whole.since_us <= part.since_us + APART_US
                        && (lasts(whole) || whole.until_us > part.until_us)
                        && whole.then.as_deref() != Some(GONE)
                })
        };
        for (seen, witness) in all.iter().filter(|(it, _)| !is_start(it) && !is_part(it)) {
            let (incident, witness) = (seen.clone(), *witness);
            let is_unheard = seen.service.is_some() && is_missed(&seen.node);
            match troubles.iter_mut().find(|it| it.witness == witness && it.takes(&incident)) {
                Some(trouble) => trouble.incidents.push(incident),
                None => troubles.push(Trouble { witness, is_unheard, incidents: vec![incident] }),
            }
        }
        let order = |it: &Trouble<'_>| (is_open(it.first()), it.first().since_us);
        sort_by(&mut troubles, |a, b| order(b).cmp(&order(a)));
        troubles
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

/// An incident, and who saw it.
pub type WitnessedIncident<'a> = (IncidentView, Option<&'a NodeId>);

/// A node that was started, frozen or cut off meanwhile has seen only a part of an incident, or more than there was. So each is
/// told in the name of a witness, and its times are always that one's own.
fn complete<'a>(
    (ours, witness): &mut WitnessedIncident<'a>,
    other: &IncidentView,
    seen_by: Option<&'a NodeId>,
) {
    let is_earlier = other.state == ours.state
        && other.since_us + if ours.began_earlier { 0 } else { APART_US } < ours.since_us;
    let is_better = match ours.until_us.zip(other.until_us) {
        None => is_earlier && lasts(other),
        Some((ours_us, other_us)) => {
            // Whoever never missed a member knows only that it has restarted.
            let missed_it = ours_us == ours.since_us && ours.then == other.then && other.since_us < other_us;
            let saw_more = is_earlier && other_us + APART_US >= ours_us;
            // Nobody can hear that a service has changed before it has: who hears it much later was frozen or cut off.
            let heard_sooner = other.service.is_some()
                && other.then.as_deref() != Some(GONE)
                && other.since_us <= ours.since_us + APART_US
                && other_us + APART_US < ours_us;
            missed_it || (other_us > ours.since_us && (saw_more || heard_sooner))
        }
    };
    let mut lesser = other.clone();
    if is_better {
        (lesser, *witness) = (std::mem::replace(ours, lesser), seen_by);
    }
    if lasts(ours) && lasts(&lesser) && ours.reason.is_empty() {
        ours.reason = lesser.reason;
    }
}

fn is_same(a: &IncidentView, b: &IncidentView) -> bool {
    let is_before = |a: &IncidentView, b: &IncidentView| {
        // With its node's restart a service's incident ends for all witnesses, and the next may begin at once.
        let is_cut_short = a.service.is_some() && a.then.as_deref() == Some("restarted") && b.began_earlier;
        a.until_us.is_some_and(|us| {
            us + APART_US < b.since_us || (is_cut_short && us < b.since_us + FIRST_CHECK_US)
        })
    };
    // A suspicion that passed here is not the outage that another one saw.
    let is_lesser = a.state == "suspect"
        && a.then.as_deref().is_some_and(|then| then != "restarted")
        && b.state == "down";
    let is_goodbye = |it: &IncidentView| it.state == "left";
    (&a.node, &a.service, is_goodbye(a)) == (&b.node, &b.service, is_goodbye(b))
        && !is_lesser
        && !is_before(a, b)
        && !is_before(b, a)
}

fn lasts(incident: &IncidentView) -> bool {
    incident.until_us.is_none()
}

/// Does it last, and want attention? A member that has left does not.
pub fn is_open(incident: &IncidentView) -> bool {
    lasts(incident) && incident.state != "left"
}

/// What happened to some members, or to some services of one member, at about the same time.
#[derive(Debug)]
pub struct Trouble<'a> {
    witness: Option<&'a NodeId>,
    /// Is it of services whose node does not answer at present?
    is_unheard: bool,
    /// At least one, the newest first.
    incidents: Vec<IncidentView>,
}

impl Trouble<'_> {
    /// The incident with which it began.
    pub fn first(&self) -> &IncidentView {
        &self.incidents[self.incidents.len() - 1]
    }

    fn takes(&self, other: &IncidentView) -> bool {
        fn kind(it: &IncidentView) -> impl PartialEq {
            let is_at_once = it.until_us == Some(it.since_us);
            (
                it.service.as_ref().map(|_| (&it.node, &it.reason)),
                &it.state,
                &it.then,
                it.began_earlier,
                is_at_once,
            )
        }
        let (ours, is_near) = (&self.incidents[0], |a: u64, b: u64| a.abs_diff(b) <= APART_US);
        kind(ours) == kind(other)
            && is_near(ours.since_us, other.since_us)
            && is_near(ours.until_us.unwrap_or(0), other.until_us.unwrap_or(0))
            && self.incidents.iter().all(|it| (&it.node, &it.service) != (&other.node, &other.service))
    }

    /// In a sentence, without the time at which it began.
    pub fn sentence(&self, now_us: u64) -> String {
        let IncidentView { node, service, state, reason, since_us, began_earlier, until_us, then } =
            self.first();
        let mut names: Vec<&str> =
            self.incidents.iter().map(|it| it.service.as_deref().unwrap_or(it.node.as_str())).collect();
        sort(&mut names);
        let who = if service.is_some() { format!("{} on {node}", listed(&names)) } else { listed(&names) };
        let (has, is, it) = if names.len() > 1 { ("have", "are", "they") } else { ("has", "is", "it") };
        let spans_ms =
            self.incidents.iter().map(|it| it.until_us.unwrap_or(now_us).saturating_sub(it.since_us) / 1_000);
        let least_ms = spans_ms.clone().min();
        let [least, most] = [least_ms, spans_ms.max()].map(|ms| match ms {
            Some(ms @ 100..) => age(ms),
            _ => "a moment".to_owned(),
        });
        let lasted = match began_earlier {
            true => at_least(least_ms.unwrap_or_default()),
            false if least == most => least,
            false => format!("{least} to {most}"),
        };
        let witness = self.witness.map_or("a member", NodeId::as_str);
        let is_shared = !reason.is_empty() && self.incidents.iter().all(|it| it.reason == *reason);
        // A check begins its reason with the time, which the line has already.
        let untimed =
            reason.strip_prefix("since ").and_then(|rest| rest.split_once("Z: ")).map(|(_, rest)| rest);
        let why = if is_shared { format!(" ({})", untimed.unwrap_or(reason)) } else { String::new() };
        let state = if state == "suspect" { "suspected" } else { state };
        // Others may have seen it sooner, or not at all.
        let saw = match (service, state) {
            (Some(_), _) => format!("{witness} saw {who} {state} for {lasted}{why}"),
            (None, "suspected") => format!("{witness} suspected {who} for {lasted}{why}"),
            (None, _) => format!("{witness} could not reach {who} for {lasted}{why}"),
        };
        match (state, then.as_deref()) {
            ("left", None) => format!("{who} left {lasted} ago"),
            ("left", Some(_)) => {
                format!("{who} left, and {witness} saw {} back after {lasted}", it.replace("they", "them"))
            }
            (_, None) if service.is_none() => {
                format!("{who} {is} {state}, missed by {witness} for {lasted}{why}")
            }
            (_, None) if self.is_unheard => format!("{who}: {state}{why} when {node} was last heard"),
            (_, None) => format!("{who} {has} been {state} for {lasted}{why}"),
            ("down", Some("alive")) => format!("{saw}: a cut or a freeze"),
            (_, Some("alive")) => saw,
            (_, Some("restarted")) if service.is_some() => format!("{saw}, until {node} had restarted"),
            (_, Some("restarted")) if *until_us == Some(*since_us) => format!("{who} restarted"),
            (_, Some("restarted")) => format!("{saw}, then {it} had restarted"),
            (_, Some(GONE)) => format!("{who}: {state}{why} when {witness} lost touch with {node}"),
            (_, Some("left")) => format!("{saw}, then {it} had left or been given up"),
            (_, Some(then)) => format!("{saw}, then {then}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::id;

    fn down(node: &str, since_s: u64, until_s: Option<u64>, reason: &str) -> IncidentView {
        IncidentView {
            node: id(node),
            service: None,
            state: "down".into(),
            reason: reason.into(),
            since_us: since_s * 1_000_000,
            began_earlier: false,
            until_us: until_s.map(|s| s * 1_000_000),
            then: until_s.map(|_| "restarted".into()),
        }
    }

    #[test]
    fn after_a_cut_each_side_says_whom_it_could_not_reach() {
        let cut = |node| {
            Some(Rc::new(vec![IncidentView { then: Some("alive".into()), ..down(node, 10, Some(30), "") }]))
        };
        let witnesses = ["a", "b", "c"].map(|name| Some(id(name)));
        let remembered =
            Remembered { incidents: ["b", "a", "b"].map(cut), witnesses, ..Remembered::default() };
        let said: Vec<_> = remembered.troubles().iter().map(|it| it.sentence(0)).collect();
        assert_eq!(
            said,
            ["a could not reach b", "b could not reach a"]
                .map(|it| format!("{it} for 20 s: a cut or a freeze"))
        );
    }

    #[test]
    fn what_began_and_ended_together_is_one_trouble() {
        let service =
            |name: &str, node| IncidentView { service: Some(name.into()), ..down(node, 50, None, "full") };
        let mut told =
            vec![down("c", 10, Some(30), ""), down("b", 12, Some(30), ""), down("d", 11, Some(50), "")];
        told.extend([service("web", "e"), service("db", "e"), service("web", "f")]);
        let remembered = Remembered { incidents: [Some(Rc::new(told)), None, None], ..Remembered::default() };
        let troubles = remembered.troubles();
        let said: Vec<_> =
            troubles.iter().map(|it| (it.first().since_us / 1_000_000, it.sentence(60_000_000))).collect();
        let expected = [
            (50, "db and web on e have been down for 10 s (full)"),
            (50, "web on f has been down for 10 s (full)"),
            (11, "a member could not reach d for 39 s, then it had restarted"),
            (10, "a member could not reach b and c for 18 s to 20 s, then they had restarted"),
        ];
        assert_eq!(said, expected.map(|(at, words)| (at, words.to_owned())));
    }

    #[test]
    fn who_saw_all_of_an_incident_tells_it() {
        let said = |seen: [(u64, u64); 2]| {
            let [a, b] =
                seen.map(|(since_s, until_s)| Some(Rc::new(vec![down("c", since_s, Some(until_s), "")])));
            let witnesses = [Some(id("a")), Some(id("b")), None];
            let remembered = Remembered { incidents: [a, b, None], witnesses, ..Remembered::default() };
            remembered.troubles()[0].sentence(0)
        };
        assert!(said([(35, 36), (10, 36)]).starts_with("b could not reach c for 26 s"), "a was frozen");
        assert!(said([(12, 36), (10, 36)]).starts_with("a could not reach c for 24 s"));
        assert!(said([(29, 60), (10, 30)]).starts_with("a could not reach c for 31 s"), "b reached it then");
    }

    #[test]
    fn a_service_is_up_again_when_the_first_hears_of_it() {
        let shop = |until_s| IncidentView {
            service: Some("shop".into()),
            then: Some("up".into()),
            ..down("c", 10, Some(until_s), "")
        };
        let [a, b] = [27, 13].map(|until_s| Some(Rc::new(vec![shop(until_s)])));
        let witnesses = [Some(id("a")), Some(id("b")), None];
        let remembered = Remembered { incidents: [a, b, None], witnesses, ..Remembered::default() };
        assert_eq!(remembered.troubles()[0].sentence(0), "b saw shop on c down for 3.0 s, then up");
    }

    #[test]
    fn an_incident_is_always_the_record_of_the_witness_that_is_named() {
        let spans = [(0, Some(8)), (2, Some(30)), (1, None), (20, Some(29)), (28, None), (29, Some(31))];
        let thens = [GONE, "up"];
        let all: Vec<IncidentView> = (0..24)
            .map(|at| IncidentView {
                service: Some("shop".into()),
                began_earlier: at / 12 == 0,
                then: spans[at % 6].1.map(|_| thens[at / 6 % 2].into()),
                ..down("c", spans[at % 6].0, spans[at % 6].1, &at.to_string())
            })
            .collect();
        for pair in all.iter().flat_map(|a| all.iter().map(move |b| [a, b])) {
            let [a, b] = pair.map(|it| Some(Rc::new(vec![it.clone()])));
            let witnesses = [Some(id("a")), Some(id("b")), None];
            let remembered = Remembered { incidents: [a, b, None], witnesses, ..Remembered::default() };
            for (told, witness) in remembered.incidents() {
                assert_eq!(&told, pair[usize::from(witness == Some(&id("b")))]);
            }
        }
    }

    #[test]
    fn a_goodbye_is_no_part_of_the_suspicion_before_it() {
        let suspected = IncidentView {
            state: "suspect".into(),
            then: Some("left".into()),
            ..down("c", 10, Some(40), "")
        };
        let left = |since_s, began_earlier| IncidentView {
            state: "left".into(),
            began_earlier,
            ..down("c", since_s, None, "")
        };
        let [a, b] = [vec![suspected, left(40, true)], vec![left(30, false)]].map(|told| Some(Rc::new(told)));
        let witnesses = [Some(id("a")), Some(id("b")), None];
        let remembered = Remembered { incidents: [a, b, None], witnesses, ..Remembered::default() };
        let said: Vec<_> = remembered.troubles().iter().map(|it| it.sentence(50_000_000)).collect();
        assert_eq!(said, ["c left 20 s ago", "a suspected c for 30 s, then it had left or been given up"]);
    }

    #[test]
    fn an_outage_of_a_service_is_one_line_however_often_a_witness_lost_sight_of_it() {
        let db = |since_s, until_s: Option<u64>| IncidentView {
            service: Some("db".into()),
            began_earlier: since_s > 10,
            then: until_s.map(|_| GONE.into()),
            ..down("c", since_s, until_s, "since 2030-01-01T00:00:10Z: refused")
        };
        let own = vec![db(10, Some(20)), db(30, Some(40)), db(50, None)];
        let [a, b] = [own, vec![db(10, None)]].map(|told| Some(Rc::new(told)));
        let remembered = Remembered { incidents: [a, b, None], ..Remembered::default() };
        let said: Vec<_> = remembered.troubles().iter().map(|it| it.sentence(60_000_000)).collect();
        assert_eq!(said, ["db on c has been down for 50 s (refused)"]);
    }

    #[test]
    fn an_outage_before_a_restart_does_not_take_the_place_of_the_one_after_it() {
        let db = |since_s, until_s, then: &str| IncidentView {
            service: Some("db".into()),
            began_earlier: since_s > 26,
            then: Some(then.into()),
            ..down("c", since_s, Some(until_s), "")
        };
        let before = IncidentView { until_us: Some(30_100_000), ..db(26, 30, "restarted") };
        let [c, a] = [db(30, 54, "up"), before].map(|told| Some(Rc::new(vec![told])));
        assert_eq!(Remembered { incidents: [c, a, None], ..Remembered::default() }.troubles().len(), 2);
    }

    #[test]
    fn a_restart_is_one_line_also_if_one_witness_never_missed_the_member() {
        let seen = [
            IncidentView { state: "suspect".into(), ..down("e", 36, Some(37), "") },
            down("e", 38, Some(38), ""),
        ];
        for (first, missed_by) in [(0, "a"), (1, "b")] {
            let [a, b] = [first, 1 - first].map(|at| Some(Rc::new(vec![seen[at].clone()])));
            let witnesses = [Some(id("a")), Some(id("b")), None];
            let remembered = Remembered { incidents: [a, b, None], witnesses, ..Remembered::default() };
            let said: Vec<_> = remembered.troubles().iter().map(|it| it.sentence(0)).collect();
            assert_eq!(said, [format!("{missed_by} suspected e for 1.0 s, then it had restarted")]);
        }
    }

    #[test]
    fn how_long_a_service_was_down_is_not_known_to_who_lost_its_node() {
        let db = IncidentView {
            service: Some("db".into()),
            then: Some(GONE.into()),
            ..down("c", 10, Some(46), "")
        };
        let remembered =
            Remembered { incidents: [Some(Rc::new(vec![db])), None, None], ..Remembered::default() };
        assert_eq!(remembered.troubles()[0].sentence(0), "db on c: down when a member lost touch with c");
    }

    #[test]
    fn of_a_service_behind_a_cut_only_the_last_word_is_known() {
        let told = vec![
            IncidentView { service: Some("shop".into()), ..down("c", 10, None, "") },
            down("c", 9, None, ""),
        ];
        let remembered = Remembered { incidents: [Some(Rc::new(told)), None, None], ..Remembered::default() };
        assert_eq!(remembered.troubles()[0].sentence(0), "shop on c: down when c was last heard");
    }

    #[test]
    fn the_oldest_member_tells_what_was_before_the_observed_one_started() {
        let own = vec![
            IncidentView { began_earlier: true, ..down("c", 100, None, "") },
            down("d", 110, Some(125), ""),
        ];
        let mut remembered =
            Remembered { incidents: [Some(Rc::new(own)), None, None], ..Remembered::default() };
        let said = |remembered: &Remembered| {
            remembered.troubles().iter().map(|it| it.sentence(130_000_000)).collect::<Vec<_>>()
        };
        assert_eq!(said(&remembered)[0], "c is down, missed by a member for at least 30 s");
        let oldest = vec![
            down("c", 10, None, "refused"),
            down("a", 80, Some(100), ""),
            down("d", 111, None, ""),
            down("e", 120, None, ""),
        ];
        remembered.incidents[1] = Some(Rc::new(oldest));
        let expected = [
            "c is down, missed by a member for 2 min 0 s (refused)",
            "a member could not reach d for 15 s, then it had restarted",
            "a member could not reach a for 20 s, then it had restarted",
        ];
        assert_eq!(said(&remembered), expected);
        remembered.incidents[2] =
            Some(Rc::new(vec![down("a", 81, Some(100), ""), down("b", 20, Some(30), "")]));
        assert_eq!(
            said(&remembered)[3..],
            ["a member could not reach b for 10 s, then it had restarted"],
            "b cannot tell of itself"
        );
        remembered.incidents[0] = Some(Rc::new(vec![down("c", 100, None, "")]));
        assert_eq!(said(&remembered)[0], expected[0], "it was frozen meanwhile");
    }
}

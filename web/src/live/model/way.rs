//! Describes the propagation of the dashboard's latest write: from which peer each member received it, and
//! any known reason why a member is missing it. This module sends no queries.

use crate::format::{counted, listed};
use crate::live::model::holders::is_in_sync;
use crate::live::model::measure::after;
use crate::live::model::measure::{Arrival, Measure};
use crate::live::model::state::{SeenMember, View};
use rumormill_core::{Event, NodeId, Status, TraceEvent};
use std::collections::VecDeque;

/// Time for which a member's reported links count as current, in milliseconds. Members are polled for them
/// every two seconds.
const LINKS_FRESH_MS: u64 = 5_000;

/// Describes the write's propagation tree, breadth-first from the writer. The order follows the senders
/// rather than the arrival times, because clocks differ.
pub(in crate::live) fn way(measure: &Measure) -> String {
    let mut holders = measure.holders();
    let mut parts = vec![format!("{} wrote it", holders.remove(0))];
    let mut tellers = VecDeque::from([&measure.origin]);
    let from = |id: &NodeId| match measure.members.get(id) {
        Some(Arrival::At { from, .. }) => Some(from),
        _ => None,
    };
    while !holders.is_empty() {
        // Members whose path does not lead back to the writer come last. Among them, start with those whose
        // sender is not known to have the write.
        let is_first = |id: &&&NodeId| from(id).is_none_or(|from| !holders.contains(&from));
        let teller =
            tellers.pop_front().or_else(|| from(holders.iter().find(is_first).unwrap_or(&holders[0])));
        let (told, others): (Vec<_>, Vec<_>) = holders.into_iter().partition(|id| from(id) == teller);
        holders = others;
        let ids: Vec<&str> = told.iter().map(|id| id.as_str()).collect();
        if let Some(teller) = teller.filter(|_| !told.is_empty()) {
            parts.push(format!("{} got it from {teller}", listed(&ids)));
        }
        tellers.extend(told);
    }
    format!("{}.", parts.join("; "))
}

/// Describes how the write reached member `id`, or why the member is not known to have it.
pub(in crate::live) fn of_member(measure: &Measure, view: &View, id: &NodeId, now_ms: u64) -> String {
    match measure.members.get(id) {
        _ if *id == measure.origin => format!("{id} wrote it."),
        Some(Arrival::At { after_us, within_us, from }) => {
            let chain = chain(measure, id);
            let by_way = if chain.len() > 2 { format!(" ({})", chain.join(" → ")) } else { String::new() };
            format!("{id} got it from {from} {}{by_way}.", after(*after_us, *within_us))
        }
        _ => lacks(measure, view, id, now_ms),
    }
}

/// Returns an explanation for each member that has not left and is not known to have the write.
pub(in crate::live) fn lacking(measure: &Measure, view: &View, now_ms: u64) -> Vec<String> {
    let holders = measure.holders();
    let gone = |id: &NodeId| matches!(status(view, id), Some(Status::Leaving | Status::Left));
    let lacking = view.members.keys().filter(|id| !holders.contains(id) && !gone(id));
    lacking.map(|id| lacks(measure, view, id, now_ms)).collect()
}

/// Returns the known part of the path by which the write reached member `id`, in forwarding order.
fn chain<'a>(measure: &'a Measure, id: &'a NodeId) -> Vec<&'a str> {
    let mut chain = vec![id.as_str()];
    let mut last = id;
    while let Some(Arrival::At { from, .. }) = measure.members.get(last)
        && !chain.contains(&from.as_str())
    {
        chain.push(from.as_str());
        last = from;
    }
    chain.reverse();
    chain
}

fn status(view: &View, id: &NodeId) -> Option<Status> {
    view.members.get(id).map(|member| member.view.status)
}

fn lacks(measure: &Measure, view: &View, id: &NodeId, now_ms: u64) -> String {
    let (through, is_followed) = (view.node().unwrap_or(&measure.origin), measure.ended_ms.is_none());
    // A write that arrives after a newer one changes nothing and leaves no trace record, so also compare the
    // store hashes.
    let has_seen = |member: &SeenMember| {
        let told_us = member.view.report.as_ref().map(|report| report.at_us);
        is_in_sync(view, member) && measure.wrote_us.is_some() && told_us > measure.wrote_us
    };
    if is_followed && view.members.get(id).is_some_and(|member| has_seen(member)) {
        return format!("{id} is in sync with {through}: it has this write or one that replaced it.");
    }
    let state = match status(view, id) {
        Some(Status::Down) => Some(format!("{through} holds it to be down")),
        Some(Status::Suspect) => Some(format!("{through} suspects it, since it does not answer")),
        Some(Status::Leaving | Status::Left) => Some("it has left".to_owned()),
        _ => None,
    };
    let is_active = status(view, id).is_none_or(Status::is_active);
    let has_address = view.members.get(id).is_some_and(|member| member.view.address.is_some());
    let told = match measure.members.get(id) {
        // Responses from before a failover or a restart of the observed node may be outdated.
        Some(_) if !is_followed => Some("the page no longer follows this write".to_owned()),
        Some(Arrival::Lacking) => {
            Some("when it was last asked, it had noted no change of the key".to_owned())
        }
        Some(Arrival::Unknown(why)) => Some(why.clone()),
        Some(_) => Some("it was not asked yet".to_owned()),
        None if !is_active => None,
        None if has_address => Some("it is not among those that are asked".to_owned()),
        None => Some("it has no address, so it cannot be asked".to_owned()),
    };
    let cut_off = is_active.then(|| unlinked(measure, view, id, now_ms)).flatten();
    let reasons = [state, told, cut_off, denied(measure, view, id)];
    let reasons: Vec<String> = reasons.into_iter().flatten().collect();
    format!("{id} is not known to have it: {}.", reasons.join("; "))
}

/// Returns an explanation if every member that has the write is known to have no link to member `id`.
fn unlinked(measure: &Measure, view: &View, id: &NodeId, now_ms: u64) -> Option<String> {
    let links_of = |of: &NodeId| {
        let fresh = |at_ms: u64| now_ms.saturating_sub(at_ms) <= LINKS_FRESH_MS;
        let belief = view.around.beliefs.get(of);
        belief.filter(|belief| belief.error.is_none() && fresh(belief.at_ms)).map(|belief| &*belief.linked)
    };
    let is_linked = |holder: &NodeId| {
        if Some(holder) == view.node() {
            return view.members.get(id).map(|member| member.view.linked);
        }
        links_of(holder).map(|links| links.contains(id)).or(links_of(id).map(|links| links.contains(holder)))
    };
    let holders = measure.holders();
    let is_cut_off = holders.iter().all(|holder| is_linked(holder) == Some(false));
    let names: Vec<&str> = holders.iter().map(|holder| holder.as_str()).collect();
    is_cut_off.then(|| match names[..] {
        [one] => format!("{one}, which has it, has no link with it now"),
        _ => format!("none of those that have it ({}) has a link with it now", names.join(", ")),
    })
}

/// Describes how often rate limiters have deferred a message to member `id` since the write, or returns
/// `None` if no deferral is known.
fn denied(measure: &Measure, view: &View, id: &NodeId) -> Option<String> {
    if measure.ended_ms.is_some() {
        return None;
    }
    let records = view.feed.lines().filter_map(|line| line.record());
    let since = records.filter(|record| record.at.as_micros() >= measure.after_us());
    let by = since.filter_map(|record| match &record.event {
        TraceEvent::Node(Event::Throttled { to, .. }) if to == id => record.node.as_ref(),
        _ => None,
    });
    let mut by: Vec<&NodeId> = by.collect();
    let count = by.len();
    rumormill_core::sort::sort(&mut by);
    by.dedup();
    let names: Vec<&str> = by.into_iter().map(NodeId::as_str).collect();
    (count > 0).then(|| {
        let times = counted(count, "time", "times");
        format!("the limiter of {} put off a message to it {times} since the write", names.join(" and of "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, member, own, snapshot, status};
    use crate::live::model::around::Belief;
    use rumormill_api::ArrivalView;
    use rumormill_api::exact::ServerMessage;
    use rumormill_core::transport::limiter::Purpose;
    use rumormill_core::{Instant, TraceRecord};
    use std::rc::Rc;

    fn told(at_us: u64, from: &str) -> ArrivalView {
        ArrivalView { at_us: Some(at_us), from: Some(id(from)), ahead_us: Some(0), within_us: 9 }
    }

    /// Returns a write that propagated from a to b to c. Member d reported that it is missing the write, and
    /// e has not been polled.
    fn measure() -> Measure {
        let members = ["b", "c", "d", "e"].into_iter().map(id);
        let mut measure = Measure::new(1, "k".to_owned(), id("a"), 900, 1_000).among(members, 0);
        measure.take(&id("a"), Ok(ArrivalView { from: None, ..told(1_000, "a") }));
        measure.take(&id("b"), Ok(told(5_000, "a")));
        measure.take(&id("c"), Ok(told(9_000, "b")));
        measure.take(&id("d"), Ok(ArrivalView { at_us: None, ..told(0, "a") }));
        measure
    }

    fn view(of_d: Status) -> View {
        let mut view = View::default();
        let others = ["b", "c", "e"].map(|name| member(name, Status::Alive));
        let members = [own("a"), member("d", of_d)].into_iter().chain(others).collect();
        view.apply(snapshot(5_000_000, status("a", 1), members), 1_000);
        view
    }

    fn of(name: &str, view: &View) -> String {
        of_member(&measure(), view, &id(name), 13_000)
    }

    #[test]
    fn path_is_described_from_the_writer() {
        let way = way(&measure());
        assert_eq!(way, "a wrote it; b got it from a; c got it from b.");
        let view = view(Status::Alive);
        assert_eq!(of("a", &view), "a wrote it.");
        assert_eq!(of("b", &view), "b got it from a after 4.0 ms.");
        assert_eq!(of("c", &view), "c got it from b after 8.0 ms (a → b → c).");
        assert_eq!(lacking(&measure(), &view, 13_000).len(), 2);
    }

    #[test]
    fn members_are_grouped_by_sender_regardless_of_timestamps() {
        let members = ('b'..='y').map(|name| id(&name.to_string()));
        let mut measure = Measure::new(1, "k".to_owned(), id("a"), 900, 1_000).among(members, 1);
        measure.take(&id("a"), Ok(ArrivalView { from: None, ..told(1_000, "a") }));
        for (name, at_us, from) in
            [("b", 5_000, "a"), ("c", 4_990, "b"), ("d", 6_000, "a"), ("e", 7_000, "z"), ("f", 6_990, "e")]
        {
            measure.take(&id(name), Ok(told(at_us, from)));
        }
        let words = "a wrote it; b and d got it from a; c got it from b; e got it from z; f got it from e.";
        assert_eq!(way(&measure), words);
    }

    #[test]
    fn missing_write_is_explained_only_with_known_reasons() {
        let alive = view(Status::Alive);
        assert_eq!(
            of("d", &alive),
            "d is not known to have it: when it was last asked, it had noted no change of the key."
        );
        assert_eq!(of("e", &alive), "e is not known to have it: it was not asked yet.");
        assert!(of("d", &view(Status::Suspect)).contains("a suspects it"));
        assert!(of("d", &view(Status::Down)).contains("a holds it to be down"));
    }

    #[test]
    fn polling_stops_when_the_writer_restarts() {
        let (mut view, mut again) = (view(Status::Alive), status("a", 1));
        view.around.measured = Some(Rc::new(measure()));
        again.generation.0 += 1;
        let in_sync = crate::live::fixtures::reported("d", 1, 6_000_000);
        view.apply(snapshot(6_000_000, again, vec![own("a"), in_sync]), 2_000);
        let measure = view.around.measured.as_ref().expect("the measurement should be kept");
        assert!(measure.due(3_000).is_empty());
        assert!(
            of_member(measure, &view, &id("d"), 3_000).starts_with("d is not known to have it: the page no")
        );
    }

    #[test]
    fn member_without_a_link_to_any_holder_is_reported() {
        let mut view = view(Status::Alive);
        let members = Rc::make_mut(&mut view.members);
        Rc::make_mut(members.get_mut(&id("d")).expect("d should be a member")).view.linked = false;
        let belief = |linked: &[&str], at_ms| {
            let linked = Rc::new(linked.iter().map(|name| id(name)).collect());
            Rc::new(Belief { of: Rc::default(), linked, at_ms, error: None })
        };
        view.around.beliefs.insert(id("b"), belief(&["a"], 12_000));
        assert!(!of("d", &view).contains("link"), "the links of c are unknown");
        view.around.beliefs.insert(id("c"), belief(&["b"], 12_000));
        assert!(of("d", &view).contains("none of those that have it (a, b, c) has a link with it now"));
        view.around.beliefs.insert(id("c"), belief(&["b"], 1_000));
        assert!(!of("d", &view).contains("link"), "the links of c are outdated");
        view.around.beliefs.insert(id("c"), belief(&["d"], 12_000));
        assert!(!of("d", &view).contains("link"));
    }

    #[test]
    fn throttling_since_the_write_is_reported() {
        let mut view = view(Status::Alive);
        let denied = |node: &str, at_us| TraceRecord {
            at: Instant::from_micros(at_us),
            node: Some(id(node)),
            event: TraceEvent::Node(Event::Throttled { to: id("d"), purpose: Purpose::Eager }),
        };
        let records = vec![denied("a", 500), denied("a", 1_500), denied("b", 1_600), denied("a", 1_700)];
        view.apply(ServerMessage::Trace { records, dropped: 0 }, 2_000);
        assert!(
            of("d", &view)
                .ends_with("the limiter of a and of b put off a message to it 3 times since the write.")
        );
    }
}

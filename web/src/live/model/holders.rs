//! Determines which members have the tracked key. Each member is queried for its versions of the key, and it
//! has the key if they equal the observed node's. Without a response, its state is unknown. This module
//! compares and describes the responses; it sends no queries.

use crate::draw::nodes::WriteState;
use crate::format::counted;
use crate::live::model::state::{SeenMember, View};
use rumormill_core::ordered::Map;
use rumormill_core::{Kind, NodeId, Status};
use std::collections::BTreeMap;

/// Time for which a response stays valid while later queries fail, in milliseconds (a few polls). A busy node
/// rejects some queries, which implies nothing about the queried member.
const KEPT_MS: u64 = 5_000;

/// Maximum number of members whose unknown state is explained individually. The rest are only counted.
const REASONS_MAX: usize = 2;

/// The version of each kind of value stored under a key.
type Versions = BTreeMap<Kind, String>;

/// The results of querying one member for its versions of the tracked key.
#[derive(Debug, Clone, Default, PartialEq)]
struct Told {
    /// The arrival time of the last response, in milliseconds on the browser's clock, and the versions in it.
    read: Option<(u64, Versions)>,
    /// The error of the latest query, if it failed.
    error: Option<String>,
}

/// The tracked key, and the members' versions of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Sought {
    pub key: String,
    told: Map<NodeId, Told>,
    /// Time of the latest removal of the key or full snapshot, in milliseconds on the browser's clock. The
    /// entries themselves record the times of other changes.
    changed_ms: u64,
}

impl Sought {
    /// Starts tracking `key`, with no responses yet.
    pub fn new(key: String) -> Self {
        Self { key, told: Map::new(), changed_ms: 0 }
    }

    /// Records a member's response, or the error if the query failed.
    pub fn take(&mut self, member: NodeId, versions: Result<Versions, String>, now_ms: u64) {
        let told = self.told.or_insert_with(member, Told::default);
        match versions {
            Ok(versions) => *told = Told { read: Some((now_ms, versions)), error: None },
            Err(why) => {
                told.read.take_if(|(at_ms, _)| now_ms.saturating_sub(*at_ms) > KEPT_MS);
                told.error = Some(why);
            }
        }
    }

    /// Records that the key may have changed on the observed node in a way that leaves no entry with a change
    /// time, such as a delete.
    pub fn changed(&mut self, now_ms: u64) {
        self.changed_ms = now_ms;
    }

    /// Returns whether `member` has the observed node's version of the key. If the observed node has no
    /// value, `Has` means that the member still has one.
    pub fn has(&self, view: &View, member: &SeenMember) -> WriteState {
        let (own, changed_ms) = self.own(view);
        let is_nothing = own.is_empty();
        let is_suspected = member.view.status == Status::Suspect;
        if member.view.is_self
            || (is_in_sync(view, member) && !is_suspected && !self.expires_otherwise(view, member))
        {
            return if is_nothing { WriteState::Lacks } else { WriteState::Has };
        }
        if is_suspected {
            return WriteState::Unknown;
        }
        match self.read_by(member) {
            Some((_, read)) if !is_nothing && *read == own => WriteState::Has,
            // A response from before the key's latest change does not show the member's current version.
            Some((at_ms, _)) if *at_ms < changed_ms => WriteState::Unknown,
            Some((_, read)) if is_nothing && !read.is_empty() => WriteState::Has,
            Some(_) => WriteState::Lacks,
            None => WriteState::Unknown,
        }
    }

    fn read_by(&self, member: &SeenMember) -> Option<&(u64, Versions)> {
        self.told.get(&member.view.id)?.read.as_ref()
    }

    /// Returns `true` if `member` reported a different version of a value that may have expired. Expiry does
    /// not change the store hash, so comparing hashes cannot detect this.
    pub fn expires_otherwise(&self, view: &View, member: &SeenMember) -> bool {
        self.read_by(member).is_some_and(|(at_ms, read)| {
            let (own, changed_ms) = self.own(view);
            let may_expire =
                own.is_empty() || view.register(&self.key).is_some_and(|entry| entry.expires_us.is_some());
            may_expire && *at_ms >= changed_ms && *read != own
        })
    }

    /// Returns the observed node's versions of the key, and the time of the key's latest change on the
    /// browser's clock.
    fn own(&self, view: &View) -> (Versions, u64) {
        let (mut own, mut changed_ms) = (Versions::new(), self.changed_ms);
        let from = (self.key.clone(), Kind::Register);
        for ((key, kind), entry) in view.entries.range(from..) {
            if *key != self.key {
                break;
            }
            own.insert(*kind, entry.view.version.clone());
            changed_ms = changed_ms.max(entry.changed_ms.unwrap_or_default());
        }
        (own, changed_ms)
    }

    /// Describes how many members have the key, and why the state of any others is unknown.
    pub fn words(&self, view: &View) -> String {
        let active = view.members.values().filter(|member| member.view.status.is_active());
        let known: Vec<_> = active.map(|member| (member, self.has(view, member))).collect();
        let of = |wanted: WriteState| known.iter().filter(move |(_, has)| *has == wanted);
        let (yes, no, all, key) =
            (of(WriteState::Has).count(), of(WriteState::Lacks).count(), known.len(), &self.key);
        let verb = |count: usize, one: &'static str, many| if count == 1 { one } else { many };
        let mut words = if self.own(view).0.is_empty() {
            let others = match yes {
                0 => String::new(),
                _ => format!("; {yes} {} something there", verb(yes, "reads", "read")),
            };
            format!("{no} of {all} {} nothing under “{key}”{others}", verb(no, "reads", "read"))
        } else {
            format!("{yes} of {all} {} “{key}”", verb(yes, "has", "have"))
        };
        let unknown = of(WriteState::Unknown).count();
        if unknown > 0 {
            let named = of(WriteState::Unknown).take(REASONS_MAX);
            let reasons: Vec<_> = named.map(|(member, _)| self.reason(view, member)).collect();
            let more = match unknown.saturating_sub(REASONS_MAX) {
                0 => String::new(),
                more => format!(", and {more} more"),
            };
            let members = counted(unknown, "member", "members");
            words += &format!("; of {members} it is not known: {}{more}", reasons.join(", "));
        }
        words
    }

    /// Explains why it is unknown whether `member` has the key.
    fn reason(&self, view: &View, member: &SeenMember) -> String {
        let id = &member.view.id;
        let told = self.told.get(id);
        if member.view.address.is_none() {
            return format!("{id} has no address to be asked at");
        }
        if view.around.is_versions_refused {
            return match view.node() {
                Some(own) => format!("{own} is too old to ask {id}"),
                None => format!("nobody can ask {id}"),
            };
        }
        match told.and_then(|told| told.error.as_deref()) {
            Some(why) if why.starts_with(id.as_str()) => why.to_owned(),
            Some(why) => format!("{id} ({why})"),
            None if member.view.status == Status::Suspect => format!("{id} is suspected to be down"),
            None if told.is_some() => format!("{id} has not told since it changed"),
            None => format!("{id} has not told yet"),
        }
    }
}

/// Returns `true` if the member's last reported store hash equals the observed node's, which means that both
/// have seen the same writes.
pub fn is_in_sync(view: &View, member: &SeenMember) -> bool {
    let own = view.status.as_deref().map(|status| &status.store.hash);
    member.view.report.as_ref().is_some_and(|report| Some(&report.store) == own)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{entry, id, member, own, reported, snapshot, status, update};
    use crate::live::model::knowledge::{self, Knowledge};
    use rumormill_api::exact::{EntryView, ServerMessage};
    use rumormill_api::{Gone, MemberView};
    use rumormill_core::Status;
    use std::rc::Rc;

    fn view() -> View {
        let mut view = View::default();
        let members = vec![own("a"), reported("b", 5, 0), reported("c", 4, 0), member("d", Status::Alive)];
        view.apply(snapshot(1, status("a", 5), members), 1_000);
        let entries = vec![EntryView { version: "v1".to_owned(), ..entry("k", 1) }];
        let status = Box::new(status("a", 5));
        view.apply(ServerMessage::Update { at_us: 2, status, members: vec![], entries, gone: vec![] }, 2_000);
        view
    }

    fn read(version: &str) -> Result<Versions, String> {
        Ok(Versions::from([(Kind::Register, version.to_owned())]))
    }

    #[test]
    fn member_has_key_if_versions_match_and_is_unknown_without_response() {
        let view = view();
        let mut sought = Sought::new("k".to_owned());
        let has = |sought: &Sought, name: &str| sought.has(&view, &view.members[&id(name)]);
        assert_eq!(
            ["a", "b", "c", "d"].map(|name| has(&sought, name)),
            [WriteState::Has, WriteState::Has, WriteState::Unknown, WriteState::Unknown]
        );
        sought.take(id("c"), read("v1"), 3_000);
        sought.take(id("d"), read("v0"), 1_500);
        assert_eq!(
            ["c", "d"].map(|name| has(&sought, name)),
            [WriteState::Has, WriteState::Unknown],
            "d responded before the key changed"
        );
        sought.take(id("d"), Ok(Versions::new()), 3_000);
        assert_eq!(has(&sought, "d"), WriteState::Lacks);
        assert_eq!(sought.words(&view), "3 of 4 have “k”");
    }

    fn without(view: &mut View, now_ms: u64) {
        let gone = vec![Gone { key: "k".to_owned(), kind: Kind::Register }];
        let status = Box::new(status("a", 6));
        view.apply(
            ServerMessage::Update { at_us: 3, status, members: vec![], entries: vec![], gone },
            now_ms,
        );
    }

    #[test]
    fn response_stays_valid_briefly_after_a_rejected_query() {
        let view = view();
        let mut sought = Sought::new("k".to_owned());
        let has = |sought: &Sought| sought.has(&view, &view.members[&id("d")]);
        let refused = || Err("64 questions wait for other members already".to_owned());
        sought.take(id("d"), Ok(Versions::new()), 3_000);
        sought.take(id("d"), refused(), 4_000);
        assert_eq!(has(&sought), WriteState::Lacks);
        sought.take(id("d"), refused(), 3_000 + KEPT_MS + 1);
        assert_eq!(has(&sought), WriteState::Unknown);
    }

    #[test]
    fn description_explains_unknown_states() {
        let mut view = view();
        let mut sought = Sought::new("k".to_owned());
        let is = |sought: &Sought, view: &View, expected: &str| assert_eq!(sought.words(view), expected);
        let unknown = "2 of 4 have “k”; of 2 members it is not known: ";
        is(&sought, &view, &format!("{unknown}c has not told yet, d has not told yet"));
        sought.take(id("c"), read("v0"), 1_500);
        sought.take(id("d"), Err("d did not answer within 3 s".to_owned()), 4_000);
        is(&sought, &view, &format!("{unknown}c has not told since it changed, d did not answer within 3 s"));
        let members = ["e", "f"].map(|name| MemberView { address: None, ..member(name, Status::Alive) });
        view.apply(update(4, status("a", 5), members.to_vec()), 4_500);
        sought.take(id("c"), read("v1"), 5_000);
        let expected = "3 of 6 have “k”; of 3 members it is not known: d did not answer within 3 s, e has no address \
            to be asked at, and 1 more";
        is(&sought, &view, expected);
        view.around.is_versions_refused = true;
        assert!(sought.words(&view).contains("a is too old to ask d"));
    }

    #[test]
    fn absent_key_is_held_only_by_members_that_still_have_a_value() {
        let mut view = view();
        let mut sought = Sought::new("gone".to_owned());
        sought.take(id("c"), Ok(Versions::new()), 3_000);
        sought.take(id("d"), Ok(Versions::new()), 3_000);
        let all = |sought: &Sought, view: &View| {
            ["a", "b", "c", "d"].map(|of| sought.has(view, &view.members[&id(of)]))
        };
        assert_eq!(all(&sought, &view), [WriteState::Lacks; 4]);
        assert_eq!(sought.words(&view), "4 of 4 read nothing under “gone”");
        sought.take(id("d"), read("v1"), 3_000);
        assert_eq!(
            all(&sought, &view),
            [WriteState::Lacks, WriteState::Lacks, WriteState::Lacks, WriteState::Has]
        );
        assert_eq!(sought.words(&view), "3 of 4 read nothing under “gone”; 1 reads something there");
        view.apply(update(3, status("a", 6), vec![]), 3_500);
        assert_eq!(
            sought.has(&view, &view.members[&id("b")]),
            WriteState::Unknown,
            "the store hashes no longer match"
        );
    }

    #[test]
    fn a_member_in_sync_lacks_a_value_that_has_expired_there() {
        let (mut view, mut sought) = (view(), Sought::new("k".to_owned()));
        Rc::make_mut(&mut view.entries)
            .values_mut()
            .for_each(|entry| Rc::make_mut(entry).view.expires_us = Some(9));
        assert_eq!(sought.has(&view, &view.members[&id("b")]), WriteState::Has);
        sought.take(id("b"), Ok(Versions::new()), 3_000);
        view.around.sought = Some(Rc::new(sought));
        let row = knowledge::row(&view.members[&id("b")], &view, 3_000);
        assert_eq!((row.has, row.knowledge), (Some(WriteState::Lacks), Knowledge::ReadsOtherwise));
    }

    #[test]
    fn latest_changed_key_is_kept_after_failover() {
        let mut view = view();
        without(&mut view, 4_000);
        view.apply(snapshot(9, status("b", 7), vec![own("b")]), 9_000);
        assert_eq!(view.latest.as_deref(), Some("k"));
        let sought = Sought::new("k".to_owned());
        assert_eq!(sought.words(&view), "1 of 1 has “k”");
        without(&mut view, 9_500);
        assert_eq!(sought.words(&view), "1 of 1 reads nothing under “k”");
    }

    #[test]
    fn response_from_before_a_delete_is_ignored() {
        let mut view = view();
        view.around.seek(Some("k"));
        let take = |view: &mut View, versions, now_ms| {
            let sought = view.around.sought.as_mut().expect("the key should be tracked");
            Rc::make_mut(sought).take(id("d"), versions, now_ms);
        };
        let has =
            |view: &View| view.around.sought.as_ref().map(|sought| sought.has(view, &view.members[&id("d")]));
        take(&mut view, read("v1"), 3_000);
        assert_eq!(has(&view), Some(WriteState::Has));
        without(&mut view, 4_000);
        assert_eq!(has(&view), Some(WriteState::Unknown));
        take(&mut view, read("v1"), 4_500);
        assert_eq!(has(&view), Some(WriteState::Has), "the member has not received the delete");
        take(&mut view, Ok(Versions::new()), 5_500);
        assert_eq!(has(&view), Some(WriteState::Lacks));
        view.apply(snapshot(9, status("a", 7), vec![]), 9_000);
        view.apply(update(9, status("a", 7), vec![member("d", Status::Alive)]), 9_000);
        assert_eq!(
            has(&view),
            Some(WriteState::Unknown),
            "the key may have been written while the dashboard was disconnected"
        );
    }
}

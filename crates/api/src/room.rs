//! Types for audience mode (`--room`), in which phones join a cluster as browser clients and start rumors.
//!
//! A rumor is a write to [`RUMOR_KEY`]. No node can query a phone, so each phone reports its arrivals to the room. Reports in the
//! store would be gossip themselves, and would hide the rumor.

use crate::facts::WriteId;
use rumormill_core::{NodeId, Tuning};
use serde::{Deserialize, Serialize};

/// The register that contains the latest [`Rumor`].
pub const RUMOR_KEY: &str = "room/rumor";

/// The texts of the rumors. A rumor refers to them by index, so that no participant can put another text on the screens.
pub const RUMOR_TEXTS: [&str; 4] = [
    "The exam is cancelled",
    "There is cake in the hall",
    "The cat is in charge now",
    "Tomorrow is a holiday",
];

/// Maximum number of phones that a room names.
pub const PHONES_MAX: usize = 500;

/// Number of seeds of each phone, so that it survives the loss of one.
const SEEDS_PER_PHONE: usize = 2;

/// The interval at which a phone repeats its report, in milliseconds.
pub const REPORT_INTERVAL_MS: u64 = 2_000;

/// Time without a report after which a phone is asleep or closed, in microseconds.
const ABSENCE_US: u64 = 4 * REPORT_INTERVAL_MS * 1_000;

/// Number of arrivals that the room keeps for each phone. The stage can still be replaying a rumor that another has replaced.
const ARRIVALS_MAX: usize = 3;

#[rustfmt::skip]
const NAMES: [&str; 64] = [
    "Fig", "Otter", "Nova", "Moss", "Juno", "Pixel", "Wren", "Basil", "Echo", "Plum", "Koi", "Maple", "Yak", "Olive", "Comet", "Lynx",
    "Ash", "Kiwi", "Orca", "Dune", "Fern", "Mango", "Owl", "Ruby", "Sage", "Tiger", "Vega", "Zebra", "Bee", "Cedar", "Dove", "Elm",
    "Fox", "Gecko", "Hazel", "Ibis", "Jade", "Kelp", "Lime", "Mint", "Newt", "Opal", "Panda", "Quill", "Reef", "Seal", "Tulip", "Wolf",
    "Aspen", "Bison", "Coral", "Daisy", "Emu", "Finch", "Grape", "Heron", "Ivy", "Koala", "Lark", "Moon", "Oak", "Pear", "Robin", "Swan",
];

/// Response to `GET room/{token}/seat`: the parameters that a browser needs to join the cluster. A phone that has joined before
/// presents its badge as the bearer token, and gets the same seeds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Seat {
    /// Name of the cluster.
    pub cluster: String,
    /// Credential of the browser client: its assigned node name and a proof that it may use that name.
    pub badge: String,
    /// Gossip settings of the cluster.
    pub tuning: Tuning,
    /// The numbers of the phone's seeds. Each accepts WebSocket connections at `room/{token}/{number}/gossip`.
    pub seeds: Vec<usize>,
}

/// Response to `GET demo/room`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The address of the phones' page, with the room's token.
    pub link: String,
    /// The rows of the link's QR code, without a margin. `true` is a dark module.
    pub code: Vec<Vec<bool>>,
}

/// Identifies a phone in its room. Phones are numbered from 0, in the order in which they join.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneNumber(pub u16);

impl PhoneNumber {
    /// Returns a short name that no other number has.
    pub fn name(self) -> String {
        let name = NAMES[usize::from(self.0) % NAMES.len()];
        match usize::from(self.0) / NAMES.len() {
            0 => name.to_owned(),
            repetition => format!("{name} {}", repetition + 1),
        }
    }

    /// Returns the phone's nodes among those that are `running`. They are on one side of a split, and on the same side as long as
    /// a node runs there. The second side begins with the node `first_far`.
    pub fn seeds(self, running: &[bool], first_far: usize) -> Vec<usize> {
        let home = usize::from(self.0) % running.len();
        let is_far = |node: usize| node >= first_far;
        let mut seeds: Vec<usize> =
            (home..running.len()).chain(0..home).filter(|node| running[*node]).collect();
        if seeds.iter().any(|node| is_far(*node) == is_far(home)) {
            seeds.retain(|node| is_far(*node) == is_far(home));
        }
        seeds.truncate(SEEDS_PER_PHONE);
        seeds
    }
}

/// The value of [`RUMOR_KEY`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rumor {
    /// An index in [`RUMOR_TEXTS`].
    pub text: u8,
    /// The phone that has started the rumor.
    pub phone: PhoneNumber,
    /// A random number, with which a repeated rumor changes the value too.
    pub nonce: u32,
}

impl Rumor {
    /// Returns the text in quotation marks, or `None` if the index is invalid.
    pub fn quote(self) -> Option<String> {
        RUMOR_TEXTS.get(usize::from(self.text)).map(|text| format!("“{text}”"))
    }
}

/// A write to [`RUMOR_KEY`] that a phone has applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    pub write: WriteId,
    /// The node that sent the write, or `None` if the phone made it.
    pub from: Option<NodeId>,
    /// `None` if another client has written a value that is not a rumor.
    pub rumor: Option<Rumor>,
}

/// The body of `POST room/{token}/report`, which takes the phone's badge as its bearer token and returns its [`PhoneNumber`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneReport {
    /// The node through which the phone is connected.
    pub host: NodeId,
    /// A random number that changes whenever the phone starts again without data, as after a reload.
    #[serde(default)]
    pub start: u32,
    /// The write that the phone has now.
    pub arrival: Option<Arrival>,
}

/// The reports of a room's phones.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audience {
    phones: Vec<Phone>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phone {
    /// The phone's name as a member of the cluster.
    pub id: NodeId,
    pub number: PhoneNumber,
    /// `None` before the first report.
    pub host: Option<NodeId>,
    start: u32,
    /// The time of the latest report on the room's clock, in microseconds since the Unix epoch.
    pub reported_us: u64,
    /// The write that the phone has now, preceded by those that it has replaced.
    pub arrivals: Vec<ReportedArrival>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedArrival {
    pub arrival: Arrival,
    /// The time of the first report on the room's clock, in microseconds since the Unix epoch.
    pub at_us: u64,
}

impl Audience {
    /// Returns the number of the member `id`, or `None` if it is new and the room is full.
    pub fn admit(&mut self, id: NodeId) -> Option<PhoneNumber> {
        if let Some(phone) = self.phone(&id) {
            return Some(phone.number);
        }
        if self.phones.len() == PHONES_MAX {
            return None;
        }
        let number = PhoneNumber(self.phones.len() as u16);
        self.phones.push(Phone { id, number, host: None, start: 0, reported_us: 0, arrivals: Vec::new() });
        Some(number)
    }

    /// [Admits](Self::admit) the member `id`, and records its report.
    pub fn record(&mut self, id: NodeId, report: PhoneReport, at_us: u64) -> Option<PhoneNumber> {
        let number = self.admit(id)?;
        let phone = &mut self.phones[usize::from(number.0)];
        if phone.start != report.start || report.arrival.is_none() {
            phone.arrivals.clear();
        }
        phone.host = Some(report.host);
        phone.start = report.start;
        phone.reported_us = at_us;
        if let Some(arrival) = report.arrival
            && phone.arrival_of(&arrival.write).is_none()
        {
            if phone.arrivals.len() == ARRIVALS_MAX {
                phone.arrivals.remove(0);
            }
            phone.arrivals.push(ReportedArrival { arrival, at_us });
        }
        Some(number)
    }

    /// Returns all phones that have ever joined, by number.
    pub fn phones(&self) -> &[Phone] {
        &self.phones
    }

    pub fn phone(&self, id: &NodeId) -> Option<&Phone> {
        self.phones.iter().find(|phone| phone.id == *id)
    }
}

impl Phone {
    /// Returns `true` if the phone still reports. A member list cannot tell, because it marks the phones beyond a split as down.
    pub fn is_present(&self, now_us: u64) -> bool {
        self.host.is_some() && now_us < self.reported_us + ABSENCE_US
    }

    pub fn arrival_of(&self, write: &WriteId) -> Option<&ReportedArrival> {
        self.arrivals.iter().find(|reported| reported.arrival.write == *write)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::{Generation, Writer};
    use std::collections::BTreeSet;

    fn id(name: &str) -> NodeId {
        NodeId::new(name).unwrap()
    }

    fn report(sequence: u32, from: Option<&str>) -> PhoneReport {
        let write = WriteId { writer: Writer { node: id("tab-a"), generation: Generation(1) }, sequence };
        PhoneReport {
            host: id("n1"),
            start: 1,
            arrival: Some(Arrival { write, from: from.map(id), rumor: None }),
        }
    }

    #[test]
    fn full_room_has_distinct_names_and_keeps_its_phones() {
        let mut audience = Audience::default();
        let mut join = |index: usize| audience.record(id(&format!("tab-{index}")), report(1, None), 0);
        let names: BTreeSet<String> = (0..PHONES_MAX).map(|index| join(index).unwrap().name()).collect();
        assert_eq!(names.len(), PHONES_MAX);
        assert_eq!(join(PHONES_MAX), None);
        assert_eq!(join(7), Some(PhoneNumber(7)));
    }

    #[test]
    fn seeds_of_a_phone_are_on_one_side_of_a_split() {
        let seeds = |running: &[bool]| [0, 1, 2, 3, 4, 5].map(|number| PhoneNumber(number).seeds(running, 3));
        assert_eq!(seeds(&[true; 5]), [[0, 1], [1, 2], [2, 0], [3, 4], [4, 3], [0, 1]]);
        assert_eq!(seeds(&[true, false, false, true, true])[1], [0]);
        assert_eq!(seeds(&[true, true, true, false, false])[3], [0, 1]);
    }

    #[test]
    fn first_reports_of_the_latest_writes_are_kept() {
        let mut audience = Audience::default();
        for sequence in 1..=5 {
            audience.record(id("tab-a"), report(sequence, None), sequence.into());
            audience.record(id("tab-a"), report(sequence, Some("n1")), 9);
        }
        let arrivals = &audience.phones()[0].arrivals;
        assert_eq!(arrivals.iter().map(|reported| reported.at_us).collect::<Vec<_>>(), [3, 4, 5]);
        assert!(arrivals.iter().all(|reported| reported.arrival.from.is_none()));
    }
}

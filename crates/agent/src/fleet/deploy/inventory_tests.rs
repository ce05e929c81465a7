//! Halts, the spread and the registers of reports, on one engine.

use super::admission::{Admissions, Applicant, Position};
use super::halt::{add_spread_evidence, remember_rejection};
use super::inventory::Inventory;
use super::leaf_table::LeafTable;
use super::registers::{read_reports, write_report};
use super::resume::ResumeError;
use super::roles::Pool;
use super::slots::{Slot, TooManyReports, find_slot};
use crate::keys::fleet::bundle::{Bundle, BundleFields, BundleOptions, FORMAT};
use crate::keys::reserved::apply_write;
use rumormill_api::access::Scope;
use rumormill_api::inventory::MachineState;
use rumormill_api::reports::{Admission, Evidence, InstalledKey, MachineReport, Place, PlaceStage};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Address, Duration, Engine, EngineConfig, Generation, Instant, NodeId, Store};
use rumormill_rollout::Write;
use std::num::NonZeroU32;

struct Node(Engine<Store>);

impl Node {
    fn new() -> Self {
        let id = NodeId::new("a").expect("a valid name");
        let address = Address::new("ws://127.0.0.1:1/gossip").ok();
        let mut config = EngineConfig::new("test", id.clone());
        config.address = address;
        let engine = Engine::new(config, Store::new(id, Generation(1)), 1, Instant::ZERO);
        Self(engine.expect("a valid configuration"))
    }

    /// Writes a bundle, and returns its version.
    fn deploy(&mut self, revision: &str, max_failures: u32) -> String {
        let fields = BundleFields {
            format: FORMAT,
            revision: revision.to_owned(),
            service: "shop".to_owned(),
            created_us: 0,
            soak_ms: 0,
            warm_up_ms: 0,
            spread_ms: 0,
            unchecked: false,
            force: false,
            digest: String::new(),
            archive: String::new(),
        };
        let options = BundleOptions {
            max_failures: NonZeroU32::new(max_failures),
            admission_spread_ms: Some(0),
            ..BundleOptions::default()
        };
        let bundle = Bundle::new(fields, options).expect("valid fields");
        let value = Value::Json(bundle.to_json().into());
        apply_write(Write { key: key(), value, ttl: None, stamp: None }, &mut self.0, Instant::ZERO);
        bundle.version
    }

    fn store(&mut self, mut report: MachineReport, scope: &Scope) -> Result<Key, TooManyReports> {
        let Slot { register, previous } = find_slot(&report, scope, &self.0)?;
        report.rejected_version = remember_rejection(&report, previous.as_ref());
        write_report(&report, register.clone(), &mut self.0, Instant::ZERO);
        Ok(register)
    }

    /// Stores a report about `version`, and returns its evidence.
    fn report(&mut self, path: &str, state: MachineState, version: &str) -> Evidence {
        let mut report = report_of(key().as_str(), path);
        report.state = state;
        if matches!(state, MachineState::Rejected | MachineState::Failing) {
            report.failed_version = Some(version.to_owned());
        } else {
            report.keys[0].version = Some(version.to_owned());
        }
        let register = self.store(report, &Scope::ALL).expect("the node has room");
        let mut evidence = Evidence::default();
        add_spread_evidence(&mut evidence, &register, &key(), &self.0, &LeafTable::default());
        evidence
    }

    fn is_halted(&mut self) -> bool {
        self.report("/waiting", MachineState::Current, "old").is_halted
    }

    fn lift(&mut self) -> Result<(), ResumeError> {
        let resumption = Inventory::read(&self.0, &LeafTable::default()).plan_resume(&key())?;
        resumption.apply(&key(), &mut self.0, Instant::ZERO);
        Ok(())
    }
}

fn key() -> Key {
    Key::new("shop/conf").expect("a valid key")
}

fn report_of(key: &str, path: &str) -> MachineReport {
    let mut report = MachineReport::default();
    report.service = "shop".to_owned();
    report.path = path.to_owned();
    report.keys.push(InstalledKey { key: key.to_owned(), version: None, revision: None });
    report
}

fn scope(prefix: &str) -> Scope {
    Scope::new(vec![prefix.to_owned()]).expect("a valid scope")
}

#[test]
fn only_rejections_of_the_present_version_count() {
    let mut node = Node::new();
    let version = node.deploy("v2", 2);
    node.report("/1", MachineState::Rejected, &version);
    node.report("/2", MachineState::Rejected, "old");
    node.report("/3", MachineState::Failing, &version);
    assert!(!node.is_halted());
    node.report("/3", MachineState::Rejected, &version);
    assert!(node.is_halted());
}

#[test]
fn rejection_counts_until_the_machine_passes_the_version() {
    let mut node = Node::new();
    let version = node.deploy("v2", 1);
    node.report("/1", MachineState::Rejected, &version);
    for (state, reported) in [
        (MachineState::Failing, version.as_str()),
        (MachineState::Trying, "staged"),
        (MachineState::Current, "staged"),
        (MachineState::Trying, version.as_str()),
    ] {
        assert!(node.report("/1", state, reported).is_halted, "{state:?} with {reported}");
    }
    assert!(!node.report("/1", MachineState::Current, &version).is_halted);
}

#[test]
fn lifting_is_permanent_and_applies_to_one_version() {
    let mut node = Node::new();
    assert_eq!(node.lift(), Err(ResumeError::NoBundle));
    let version = node.deploy("v2", 1);
    assert_eq!(node.lift(), Err(ResumeError::NotStopped { revision: "v2".to_owned() }));
    node.report("/1", MachineState::Rejected, &version);
    assert!(node.is_halted());
    assert_eq!(node.lift(), Ok(()));
    assert_eq!(node.lift(), Ok(()));
    node.report("/2", MachineState::Rejected, &version);
    assert!(!node.is_halted());

    let next = node.deploy("v3", 1);
    node.report("/3", MachineState::Rejected, &next);
    assert!(node.is_halted());
    node.lift().expect("the bundle is halted");
    node.deploy("v2", 1);
    assert!(!node.is_halted());
}

#[test]
fn positions_are_evenly_spaced_in_an_order_that_depends_on_the_version() {
    let mut node = Node::new();
    let positions = |node: &mut Node| -> Vec<Option<u32>> {
        let paths = (0..10).map(|number| format!("/{number}"));
        paths.map(|path| node.report(&path, MachineState::Current, "old").spread_position_ppm).collect()
    };
    node.deploy("v1", 0);
    assert_eq!(positions(&mut node), [None; 10]);
    node.deploy("v2", 1);
    let mut first = positions(&mut node);
    node.deploy("v3", 1);
    assert_ne!(positions(&mut node), first);
    first.sort_unstable();
    assert_eq!(first, (0..10).map(|rank| Some(rank * 100_000)).collect::<Vec<_>>());
}

#[test]
fn report_keeps_its_register_after_a_change_of_its_token_or_its_keys() {
    let mut node = Node::new();
    let shop = node.store(report_of("shop/a", "/etc"), &scope("shop/"));
    let web = node.store(report_of("web/a", "/etc"), &scope("web/"));
    assert_ne!(shop, web);
    assert_eq!(node.store(report_of("shop/a", "/etc"), &Scope::ALL), shop);
    assert_eq!(node.store(report_of("web/a", "/etc"), &Scope::ALL), web);
    assert_eq!(node.store(report_of("web/b", "/etc"), &scope("web/")), web);

    // The second report stays in its register after the first one has been removed.
    let mut removal = report_of("shop/a", "/etc");
    removal.keys.clear();
    for _ in 0..2 {
        node.store(removal.clone(), &scope("shop/")).expect("a removal needs no room");
    }
    assert_eq!(read_reports(None, node.0.state()).len(), 1);
    assert_eq!(node.store(report_of("web/b", "/etc"), &scope("web/")), web);
}

#[test]
fn token_without_a_scope_can_use_all_slots() {
    let mut node = Node::new();
    for number in 0..64 {
        node.store(report_of("shop/a", &format!("/{number}")), &Scope::ALL).expect("the node has room");
    }
    assert_eq!(node.store(report_of("shop/a", "/64"), &Scope::ALL), Err(TooManyReports::Node));
    node.store(report_of("shop/a", "/63"), &scope("shop/")).expect("an update needs no room");
}

#[test]
fn no_claim_is_granted_until_the_excess_ones_are_withdrawn() {
    let mut node = Node::new();
    let version = node.deploy("v2", 2);
    let mut claims = Vec::new();
    for path in ["/1", "/2", "/3"] {
        let mut report = report_of(key().as_str(), path);
        report.place = Some(Place { version: version.clone(), stage: PlaceStage::Claimed });
        let register = node.store(report.clone(), &Scope::ALL).expect("the node has room");
        claims.push((Position::new(register.as_str(), &report, &version), report));
    }
    claims.sort_by_key(|(position, _)| *position);
    let respond = |node: &Node, claims: &[(Position, MachineReport)]| -> Vec<Admission> {
        let mut admissions = Admissions::default();
        let offers = admissions.offers(&key(), Duration::ZERO, &node.0, &LeafTable::default(), Instant::ZERO);
        let offers = offers.expect("the bundle needs admission");
        let applicants = claims.iter().map(|(position, report)| Applicant {
            report,
            position: *position,
            pool: Pool::Regular,
        });
        applicants.map(|applicant| offers.admit_leaf(applicant)).collect()
    };
    assert_eq!(respond(&node, &claims), [Admission::Offered, Admission::Offered, Admission::Waiting]);

    let (_, last) = &mut claims[2];
    last.place = None;
    node.store(last.clone(), &Scope::ALL).expect("an update needs no room");
    assert_eq!(respond(&node, &claims), [Admission::Granted, Admission::Granted, Admission::Waiting]);
}

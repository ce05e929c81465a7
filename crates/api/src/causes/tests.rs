use super::*;
use crate::incidents::NodeMaintenance;
use crate::{IncidentView, InstanceView, MemberView};
use rumormill_core::{Generation, Health, Incarnation, Member, NodeId, Service, Status};
use std::ops::Range;

const SECOND_US: u64 = 1_000_000;

/// The end of a period that has not ended.
const OPEN: u64 = u64::MAX;

fn id(node: usize) -> NodeId {
    NodeId::new(&format!("n{node}")).expect("a valid name")
}

/// A cluster as node n0 sees it. Times are in seconds.
#[derive(Default)]
struct Cluster {
    members: Vec<MemberView>,
    instances: Vec<InstanceView>,
    maintenance: Vec<NodeMaintenance>,
    records: Vec<Record>,
}

impl Cluster {
    /// Creates a cluster in which `auth` runs everywhere, `shop` on n1 and n2, and `search` on n2.
    fn new(size: usize) -> Self {
        let mut cluster = Self::default();
        for node in 0..size {
            cluster.members.push(MemberView {
                id: id(node),
                status: Status::Alive,
                generation: Generation(1),
                incarnation: Incarnation(1),
                tags: Default::default(),
                address: Some(format!("ws://n{node}/gossip")),
                is_self: node == 0,
                linked: true,
                unanswered_ms: None,
                report: None,
            });
        }
        let auth = (0..size).map(|node| (node, "auth"));
        for (node, name) in auth.chain([(1, "shop"), (2, "shop"), (2, "search")]) {
            let member = Member::new(id(node), Generation(1), Status::Alive, None);
            let mut instance = InstanceView::new(&member, &Service::new(name).into());
            instance.id = format!("{name}-{node}");
            cluster.instances.push(instance);
        }
        cluster
    }

    fn record(&mut self, node: usize, state: &str, period: Range<u64>, then: &str) -> &mut Record {
        let is_closed = period.end != OPEN;
        let view = IncidentView {
            node: id(node),
            generation: Generation(1),
            service: None,
            state: state.to_owned(),
            reason: String::new(),
            since_us: period.start * SECOND_US,
            began_earlier: false,
            until_us: is_closed.then(|| period.end * SECOND_US),
            then: is_closed.then(|| then.to_owned()),
            ..IncidentView::new(id(node), Generation(1), String::new(), 0)
        };
        self.records.push(Record::new(view, id(0)));
        self.records.last_mut().expect("a record was added")
    }

    fn stop(&mut self, node: usize, status: Status, since: u64) {
        self.members[node].status = status;
        for instance in &mut self.instances {
            if instance.node == id(node) && status != Status::Suspect {
                instance.health = Health::Down;
            }
        }
        self.record(node, status.as_str(), since..OPEN, "");
    }

    fn instance(&mut self, node: usize, name: &str) -> &mut InstanceView {
        let wanted = format!("{name}-{node}");
        self.instances.iter_mut().find(|instance| instance.id == wanted).expect("the instance exists")
    }

    fn failed(&mut self, node: usize, name: &str, period: Range<u64>, then: &str) -> &mut Record {
        let record = self.record(node, "down", period, then);
        record.view.service = Some(format!("{name}-{node}"));
        record
    }

    fn fail(&mut self, node: usize, name: &str, since: u64) -> &mut Record {
        self.instance(node, name).health = Health::Down;
        self.failed(node, name, since..OPEN, "")
    }

    fn maintain(&mut self, node: usize, name: &str, since: u64) {
        self.fail(node, name, since).view.maintenance = true;
        self.instance(node, name).maintenance = Some("upgrade".to_owned());
    }

    /// Records that `witness` could not reach `nodes`, which kept running.
    fn lose(&mut self, witness: usize, nodes: Range<usize>, period: Range<u64>) {
        for node in nodes {
            self.record(node, "down", period.clone(), "alive").witness = id(witness);
        }
    }

    fn groups(&self) -> Vec<Group> {
        let members: Vec<_> = self.members.iter().collect();
        let mut reconnections = self.records.clone();
        reconnections.retain(Record::is_reconnection);
        let Self { instances, maintenance, records, .. } = self;
        group(&Input { members: &members, instances, maintenance, records, reconnections: &reconnections })
    }
}

/// Applies `faults` to five nodes, and compares each group's severity, period and title.
#[track_caller]
fn check(expected: &[&str], faults: impl FnOnce(&mut Cluster)) {
    let mut cluster = Cluster::new(5);
    faults(&mut cluster);
    let time = |time_us: Option<u64>| time_us.map(|us| (us / SECOND_US).to_string()).unwrap_or_default();
    let describe = |group: &Group| {
        format!(
            "{} {}..{} {}",
            group.severity.as_str(),
            time(group.since_us),
            time(group.until_us),
            group.title
        )
    };
    assert_eq!(cluster.groups().iter().map(describe).collect::<Vec<_>>(), expected);
}

#[test]
fn total_outage_comes_first_and_begins_with_its_last_wave() {
    let expected = [
        "critical 501.. auth is down: 5 of 5 instances",
        "critical 600.. search is down: 1 of 1 instance",
        "warning 700.. shop is failing: 1 of 2 instances",
    ];
    check(&expected, |cluster| {
        cluster.fail(0, "auth", 10);
        for node in 1..5 {
            cluster.fail(node, "auth", 500 + node as u64);
        }
        cluster.fail(2, "search", 600);
        cluster.fail(1, "shop", 700);
    });
}

#[test]
fn node_covers_its_instances() {
    for (node, status, expected) in [
        (2, Status::Down, "critical 9.. n2 is down, which affects search, auth and shop"),
        (2, Status::Suspect, "warning 9.. n2 is suspected"),
        (2, Status::Left, "critical 9.. n2 left, which affects search, auth and shop"),
        (3, Status::Left, "warning 9.. n3 left, which affects auth"),
    ] {
        check(&[expected], |cluster| cluster.stop(node, status, 9));
    }
    check(&["critical 9.. All services on n2 are failing: search, auth and shop"], |cluster| {
        for name in ["auth", "shop", "search"] {
            cluster.fail(2, name, 9);
        }
    });
}

#[test]
fn nodes_that_fail_together_are_one_group() {
    let expected = [
        "critical 500.. 2 nodes unreachable, which affects auth",
        "critical 9.. n0 is down, which affects auth",
    ];
    check(&expected, |cluster| {
        cluster.stop(0, Status::Down, 9);
        cluster.stop(3, Status::Down, 500);
        cluster.stop(4, Status::Suspect, 504);
    });
}

#[test]
fn failure_without_a_record_is_listed() {
    check(&["warning .. shop is degraded: 1 of 2 instances"], |cluster| {
        cluster.instance(1, "shop").health = Health::Degraded;
    });
}

#[test]
fn closed_tab_and_leave_without_instances_need_no_attention() {
    check(&["info 9..9 n3 left"], |cluster| {
        cluster.instances.clear();
        cluster.stop(3, Status::Left, 9);
        cluster.members[4].status = Status::Down;
        cluster.members[4].address = None;
    });
}

#[test]
fn partition_needs_the_records_of_both_sides() {
    check(&["info 10..30 2 nodes unreachable"], |cluster| cluster.lose(0, 3..5, 10..30));
    check(&["info 10..31 Partition: 3 nodes and 2 nodes"], |cluster| {
        cluster.lose(0, 3..5, 10..30);
        cluster.lose(3, 0..3, 12..30);
        // An outdated rumor arrives from the other side.
        cluster.lose(0, 1..2, 29..31);
    });
    check(&["info 10..30 Partition: 4 nodes and 1 node"], |cluster| {
        cluster.lose(0, 4..5, 10..30);
        cluster.lose(4, 0..2, 12..30);
    });
    check(&["info 15..40 n1 was down", "info 10..30 Partition: 2 nodes and 2 nodes"], |cluster| {
        cluster.lose(0, 3..5, 10..30);
        cluster.lose(3, 0..1, 10..30);
        cluster.lose(3, 2..3, 10..30);
        cluster.record(1, "down", 15..40, "restarted");
        cluster.members[1].generation = Generation(40_000);
    });
}

#[test]
fn failure_continues_across_a_restart_unless_the_instance_recovered() {
    let restart = |cluster: &mut Cluster, fails_again: u64| {
        cluster.failed(1, "shop", 10..100, NODE_LOST);
        cluster.record(1, "left", 100..400, "restarted");
        cluster.fail(1, "shop", fails_again).view.began_earlier = true;
    };
    let left = "info 100..400 n1 left";
    check(&["warning 10.. shop is failing: 1 of 2 instances", left], |cluster| restart(cluster, 401));
    check(
        &[
            "warning 900.. shop is failing: 1 of 2 instances",
            left,
            "info 10..100 shop was failing: 1 instance",
        ],
        |cluster| restart(cluster, 900),
    );
}

#[test]
fn maintenance_is_named_and_needs_no_attention() {
    check(&["info 9.. Maintenance of search: 1 of 1 instance"], |cluster| cluster.maintain(2, "search", 9));
    check(&["info 9.. n3 is in maintenance, which affects auth"], |cluster| {
        cluster.maintain(3, "auth", 9);
        cluster.maintenance.push(NodeMaintenance::new(id(3), "upgrade".to_owned()));
    });
    check(&["info 9..20 Maintenance of shop: 1 instance"], |cluster| {
        cluster.failed(1, "shop", 9..20, "up").view.maintenance = true;
    });
}

#[test]
fn connection_error_has_one_prefix() {
    let mut cluster = Cluster::new(3);
    cluster.record(1, "down", 1..2, "alive").view.reason = "the connection failed: reset".to_owned();
    assert_eq!(cluster.groups()[0].reason, "Connection failed: reset");
}

/// A linear congruential generator with Knuth's MMIX constants.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % limit
    }

    fn shuffle<T>(&mut self, items: &mut [T]) {
        for index in 1..items.len() {
            items.swap(index, self.below(index + 1));
        }
    }
}

/// Adds resolved and open faults. Returns the sizes of the sides of each partition, newest first.
fn add_random_faults(cluster: &mut Cluster, random: &mut Random) -> Vec<[usize; 2]> {
    let size = cluster.members.len();
    let mut partitions = Vec::new();
    for start in (1..6).map(|episode| episode * 200) {
        let split = 1 + random.below(size - 1);
        let fault = random.below(4);
        for node in 0..size {
            let period = start + random.below(10) as u64..start + 30 + random.below(5) as u64;
            let witness = if node < split { split } else { 0 };
            match fault {
                0 => cluster.lose(witness, node..node + 1, period),
                // With skewed clocks, the crashes of two nodes can appear to overlap.
                1 => cluster.record(node, "down", period, "restarted").witness = id(witness),
                // Frozen nodes record nothing.
                2 if node >= split => cluster.lose(0, node..node + 1, period),
                _ => _ = cluster.failed(node, "auth", period, "up"),
            }
        }
        if fault == 0 {
            partitions.insert(0, [split.max(size - split), split.min(size - split)]);
        }
    }
    for node in 0..size {
        let since = 2_000 + random.below(200) as u64;
        match random.below(6) {
            0 => cluster.stop(node, [Status::Down, Status::Suspect, Status::Left][random.below(3)], since),
            1 => cluster.maintain(node, "auth", since),
            2 | 3 => _ = cluster.fail(node, "auth", since),
            _ => {}
        }
    }
    partitions
}

#[test]
fn random_faults_are_grouped_completely_and_independently_of_order() {
    for seed in 0..500 {
        let mut random = Random(seed);
        let mut cluster = Cluster::new(3 + random.below(8));
        let partitions = add_random_faults(&mut cluster, &mut random);
        let groups = cluster.groups();

        let symptoms: Vec<&Symptom> = groups.iter().flat_map(|group| &group.symptoms).collect();
        assert_eq!(symptoms.len(), cluster.records.len(), "seed {seed}");
        for Record { view, .. } in &cluster.records {
            let of_node = symptoms.iter().filter(|symptom| symptom.node == view.node);
            let matching = of_node.filter(|symptom| symptom.since_us == Some(view.since_us));
            assert_eq!(matching.count(), 1, "seed {seed}: {view:?}");
        }
        let found = groups.iter().filter_map(|group| match &group.cause {
            Cause::Partition(sides) => Some(sides.each_ref().map(Vec::len)),
            _ => None,
        });
        assert_eq!(found.collect::<Vec<_>>(), partitions, "seed {seed}");
        assert!(groups.is_sorted_by_key(|group| (!group.is_open(), group.severity)), "seed {seed}");

        random.shuffle(&mut cluster.members);
        random.shuffle(&mut cluster.instances);
        random.shuffle(&mut cluster.records);
        assert_eq!(cluster.groups(), groups, "seed {seed}");
    }
}

#[test]
fn spellings_of_a_name_are_one_service() {
    check(&["warning 10.. Shop is failing: 1 of 2 instances"], |cluster| {
        cluster.instance(1, "shop").name = "Shop".to_owned();
        cluster.fail(2, "shop", 10);
    });
    check(&["critical 10.. Shop is down: 2 of 2 instances"], |cluster| {
        cluster.instance(1, "shop").name = "Shop".to_owned();
        cluster.fail(1, "shop", 10);
        cluster.fail(2, "shop", 11);
    });
}

#[test]
fn count_of_failing_instances_includes_those_of_absent_nodes() {
    let expected =
        ["warning 20.. auth is failing: 3 of 5 instances", "warning 9.. n3 left, which affects auth"];
    check(&expected, |cluster| {
        cluster.stop(3, Status::Left, 9);
        cluster.fail(0, "auth", 20);
        cluster.fail(1, "auth", 20);
    });
}

#[test]
fn resolved_outage_keeps_its_peak_and_stays_apart_from_a_contained_failure() {
    let mut cluster = Cluster::new(5);
    for node in [1, 2] {
        cluster.failed(node, "shop", 10..20, "up").view.down_services = vec!["shop".to_owned()];
    }
    cluster.failed(1, "shop", 23..25, "up");
    cluster.failed(1, "shop", 28..30, "up");
    let found: Vec<_> = cluster.groups().into_iter().map(|group| (group.peak, group.title)).collect();
    let expected = [
        (Severity::Warning, "shop was failing: 1 instance".to_owned()),
        (Severity::Critical, "shop was down: 2 instances".to_owned()),
    ];
    assert_eq!(found, expected);
}

#[test]
fn refuted_rumor_is_not_an_unreachable_node() {
    check(&["info 29..30 2 nodes briefly suspected", "info 10..30 2 nodes unreachable"], |cluster| {
        cluster.lose(0, 3..5, 10..30);
        cluster.lose(0, 1..3, 29..30);
    });
}

#[test]
fn mutual_suspicion_proves_a_partition_unless_it_is_brief() {
    for (since, expected) in [(12, "Partition: 4 nodes and 1 node"), (19, "n4 was suspected")] {
        let mut cluster = Cluster::new(5);
        cluster.record(4, "suspect", 10..20, "alive");
        cluster.record(0, "suspect", since..20, "alive").witness = id(4);
        assert_eq!(cluster.groups().last().unwrap().title, expected);
    }
}

#[test]
fn resolved_outage_names_its_own_duration_if_the_incident_was_longer() {
    let outage = |cluster: &mut Cluster, node, name: &str, period| {
        cluster.failed(node, name, period, "up").view.down_services = vec![name.to_owned()];
    };
    check(&["info 10..112 shop was failing, and down for 8 s: 2 instances"], |cluster| {
        outage(cluster, 1, "shop", 10..112);
        outage(cluster, 2, "shop", 104..112);
    });
    check(&["info 10..20 search was down 3 times, for 6 s in total: 1 instance"], |cluster| {
        for since in [10, 14, 18] {
            outage(cluster, 2, "search", since..since + 2);
        }
    });
    let expected = [
        "info 18..20 search was down: 1 instance",
        "info 14..16 search was failing: 1 instance",
        "info 10..12 search was down: 1 instance",
    ];
    check(&expected, |cluster| {
        outage(cluster, 2, "search", 10..12);
        cluster.failed(2, "search", 14..16, "up");
        outage(cluster, 2, "search", 18..20);
    });
}

#[test]
fn forgotten_node_is_dated() {
    check(&["warning 50.. n3 left, which affects auth", "info 9..50 n3 was down"], |cluster| {
        cluster.stop(3, Status::Left, 0);
        cluster.records.clear();
        cluster.record(3, "down", 9..50, "left");
    });
}

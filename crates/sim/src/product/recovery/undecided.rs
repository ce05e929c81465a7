//! A hold causes no outage and loses no data while it is undecided, whichever side has the current data.

use super::run::Run;
use crate::product::cluster::{RestoreRun, Stop, parse_backup};
use crate::product::support::{key, node_id};
use rumormill_agent::NotComplete;
use rumormill_agent::backup::Backup;
use rumormill_agent::fleet::LeafIdentity;
use rumormill_agent::request::{DismissHold, GrantLeaf, RemoveLeaf};
use rumormill_api::leaves::LeafGrant;
use rumormill_core::Duration;

/// The prefix of the keys that leaves receive.
const SHOP: &str = "shop";

impl Run {
    /// A new machine is filled with `restore` before it joins a cluster that has leaves.
    pub(super) fn restore_by_mistake(&mut self) {
        let newcomer = self.picker.between(1, 2) as usize;
        let hubs: Vec<usize> = (0..newcomer).collect();
        let is_newcomer_hub = self.picker.chance(40);
        self.cluster.hub_count = hubs.len() + usize::from(is_newcomer_hub);
        self.cluster.hosts[newcomer].is_outbound_only = !is_newcomer_hub && self.picker.chance(50);
        let leaves = self.start_fleet(hubs.len(), newcomer + 1);

        let is_import = self.picker.chance(20);
        let backup = if is_import || self.picker.chance(50) {
            parse_backup(r#"{"key":"defaults/language","kind":"register","value":"en"}"#)
        } else {
            self.cluster.back_up(0)
        };
        let mut expected = self.contents(0);
        self.restore_alone(newcomer, &backup, is_import);
        if is_import {
            self.await_key(&hubs, "defaults/language");
            self.await_holds(&hubs, false);
            return self.count("import");
        }
        self.await_holds(&hubs, true);

        let is_dismissed = self.picker.chance(40);
        if is_dismissed {
            let hub = self.picker.pick(&hubs);
            self.cluster.request(hub, DismissHold).expect("the hub runs").expect("the hub is held");
            self.await_holds(&hubs, false);
            self.cluster.run(Duration::from_secs(1));
            self.count("dismissal");
        }
        // Some leaves may be connected to such a hub, for as long as it runs.
        let may_serve_leaves = is_newcomer_hub && (!is_dismissed || !backup.leaves.is_empty());
        if may_serve_leaves || self.picker.chance(30) {
            self.cluster.stop(newcomer, Stop::Shutdown);
            self.cluster.run(Duration::from_secs(25));
            self.count("restored node switched off");
        }
        for _ in 0..3 {
            let hub = self.picker.pick(&hubs);
            if self.picker.chance(30) {
                self.cluster.stop(hub, Stop::Shutdown);
                self.start_and_await(hub);
            }
            let name = self.create(hub, SHOP);
            self.await_key(&[hubs.as_slice(), &leaves].concat(), &name);
            expected.insert(name.clone(), format!("\"{name}\""));
        }
        assert_eq!(self.contents(0), expected, "the restore has changed the running cluster");
        assert!(
            !is_dismissed || !self.cluster.has_open_incident(0, 0, "held"),
            "a dismissed hold has returned"
        );

        self.grant(leaves[0], None);
        let removal = self.cluster.request(0, RemoveLeaf { name: node_id(leaves[0]) });
        assert_eq!(
            removal.expect("the hub runs").expect("a held hub manages its leaves").unconfirmed_hubs,
            []
        );
        self.count("mistaken restore");
    }

    /// One hub is rebuilt from a backup, while another survives with its leaves.
    pub(super) fn rebuild_with_leaves(&mut self) {
        self.cluster.hub_count = 2;
        let leaves = self.start_fleet(2, 2);
        let backup = self.cluster.back_up(0);
        self.cluster.stop(0, Stop::Wipe);
        let lost_key = self.create(1, SHOP);
        self.await_key(&leaves, &lost_key);
        self.restore_alone(0, &backup, false);
        for _ in 0..2 {
            let name = self.create(0, SHOP);
            self.await_key(&leaves, &name);
            self.cluster.run(Duration::from_secs(self.picker.between(0, 40)));
            assert_eq!(self.cluster.agent(1).leaf_count(), Some(0), "the old hub serves leaves");
        }
        assert!(!self.contents(0).contains_key(&lost_key), "old data has reached the rebuilt hub");
        self.count("leaves moved");
    }

    /// The first member is restored by mistake, and a rolling update then replaces the others, which have no disks.
    pub(super) fn update_during_hold(&mut self) {
        let others = self.nodes().split_off(1);
        for node in &others {
            self.cluster.hosts[*node].is_diskless = true;
        }
        self.cluster.start_first(self.cluster.hosts.len());
        self.create(0, "early");
        let backup = self.cluster.back_up(0);
        let late_key = self.create(0, "late");
        self.converge();
        self.cluster.stop(0, Stop::Wipe);
        self.restore_alone(0, &backup, false);
        self.await_holds(&others[..1], true);
        self.pause();

        for node in others.repeat(3) {
            assert_eq!(self.completeness(node), Ok(()), "a running node has failed its probe");
            self.cluster.stop(node, Stop::Wipe);
            self.pause();
            self.start_and_await(node);
            let deadline = self.cluster.now + Duration::from_secs(90);
            while self.completeness(node).is_err() && self.cluster.now < deadline {
                self.cluster.run(Duration::from_millis(100));
            }
            let is_complete = self.completeness(node).is_ok();
            assert_eq!(
                is_complete,
                self.contents(node).contains_key(&late_key),
                "whether n{node} is complete"
            );
            if !is_complete {
                return self.check_stopped_update(node, &others);
            }
        }
    }

    fn check_stopped_update(&mut self, node: usize, others: &[usize]) {
        assert!(matches!(self.completeness(node), Err(NotComplete::HeldDataAtRisk(_))));
        assert_eq!(self.cluster.agent(node).check_ready(), Ok(()));
        for other in others.iter().filter(|other| **other != node) {
            self.cluster.stop(*other, Stop::Wipe);
        }
        self.cluster.run(Duration::from_secs(35));
        assert_eq!(self.completeness(node), Ok(()), "a node that has gone stops the update");
        self.count("update stopped");
    }

    fn completeness(&mut self, node: usize) -> Result<(), NotComplete> {
        let now = self.cluster.engine_time(node);
        self.cluster.process_mut(node).agent.check_complete(now)
    }

    /// Starts the first `hub_count` machines, and those from `first_leaf` on. Returns the leaves, once they have a key.
    fn start_fleet(&mut self, hub_count: usize, first_leaf: usize) -> Vec<usize> {
        let leaves = self.nodes().split_off(first_leaf);
        for leaf in &leaves {
            self.cluster.hosts[*leaf].leaf = Some(LeafIdentity { name: node_id(*leaf), id: 1 });
        }
        for hub in 0..hub_count {
            self.start_and_await(hub);
        }
        for leaf in &leaves {
            self.grant(*leaf, Some(1));
            self.cluster.start(*leaf);
        }
        let name = self.create(0, SHOP);
        self.await_key(&self.cluster.running(), &name);
        leaves
    }

    fn grant(&mut self, leaf: usize, new_id: Option<u64>) {
        let mut grant = LeafGrant::default();
        grant.prefixes = vec![SHOP.into()];
        let response = self.cluster.request(0, GrantLeaf { name: node_id(leaf), new_id, grant });
        response.expect("the hub runs").expect("the hub manages its leaves");
    }

    /// Restores on an empty node that is cut off, and then reconnects it.
    fn restore_alone(&mut self, node: usize, backup: &Backup, is_import: bool) {
        self.cluster.isolate(&[node as u32]);
        self.start_and_await(node);
        let run = RestoreRun { is_import, ..self.draw_restore(usize::MAX) };
        self.cluster.restore(node, backup, run).expect("the node is ready");
        self.pause();
        self.cluster.isolate(&[]);
    }

    fn start_and_await(&mut self, node: usize) {
        self.cluster.start(node);
        self.cluster.await_first_start(node);
    }

    fn await_key(&mut self, nodes: &[usize], name: &str) {
        self.cluster.run_until_all_pass(|cluster, node| {
            let is_missing = nodes.contains(&node) && cluster.store(node).register(&key(name)).is_none();
            if is_missing { Err(format!("n{node} lacks {name}")) } else { Ok(()) }
        });
    }

    fn await_holds(&mut self, nodes: &[usize], is_held: bool) {
        self.cluster.run_until_all_pass(|cluster, node| {
            let held_by = cluster.agent(node).held_view().held_by;
            let differs = nodes.contains(&node) && held_by.is_some() != is_held;
            if differs { Err(format!("n{node} is held by {held_by:?}")) } else { Ok(()) }
        });
    }
}

//! Random requests, with keys and values at their limits.

use crate::product::cluster::Cluster;
use crate::product::directory::Directory;
use crate::product::support::{SITE, key, node_id, text};
use crate::swarm::picker::Picker;
use rumormill_agent::keys::write::{
    ChangeError, Condition, TTL_MAX, ValidatedChange, to_engine_duration, to_store_value,
};
use rumormill_agent::request::{Deploy, GrantLeaf, RemoveLeaf, UploadChunks, WriteKey};
use rumormill_api::deployments::DeployRequest;
use rumormill_api::leaves::LeafGrant;
use rumormill_core::Duration;
use rumormill_core::store::{KEY_BYTES_MAX, Limits, VALUE_BYTES_MAX, VALUE_DEPTH_MAX, Value};

/// The JSON texts that an encoder or a parser is most likely to change.
const AWKWARD_VALUES: [&str; 11] = [
    "null",
    "[]",
    "[1,2,255]",
    "-0.0",
    "1e300",
    "0.1000000000000000000000001",
    "340282366920938463463374607431768211455",
    r#""""#,
    r#""\r\n\u0000\u2028\ufeff é""#,
    r#"{"b":1,"a":{"archive":"x"}}"#,
    r#"{"key":"a","kind":"set","value":[]}"#,
];

pub(super) struct Clients<'a> {
    pub(super) picker: &'a mut Picker,
    pub(super) cluster: &'a mut Cluster,
    pub(super) node: usize,
}

impl Clients<'_> {
    pub(super) fn send_random_request(&mut self) {
        let change = match self.picker.between(0, 19) {
            0..3 => ValidatedChange::Set(self.draw_value(), None),
            3 => {
                let ttl = self.picker.pick(&[
                    Duration::from_millis(1),
                    Duration::from_secs(86_400),
                    to_engine_duration(TTL_MAX),
                ]);
                ValidatedChange::Set(self.draw_value(), Some(ttl))
            }
            4 => {
                let bytes = vec![255; self.picker.pick(&[0, 3, VALUE_BYTES_MAX])];
                ValidatedChange::Set(Value::bytes(&bytes).expect("a valid value"), None)
            }
            5..8 => ValidatedChange::Increment(self.picker.pick(&[0, 1, -7, i64::MAX, i64::MIN])),
            8..11 => ValidatedChange::Add(self.draw_value()),
            11 => ValidatedChange::Remove(self.draw_value()),
            12..14 => ValidatedChange::Put(self.draw_value()),
            14 => ValidatedChange::PutAll(vec![self.draw_value(), self.draw_value()]),
            15 => ValidatedChange::Delete,
            16 => {
                let token =
                    format!("{:010}A", self.picker.between(0, 5)).parse().expect("eight bytes in Base64");
                return self.cluster.revoke(self.node, &token);
            }
            _ => return self.change_leaf(),
        };
        let longest = "k".repeat(KEY_BYTES_MAX);
        let name = self.picker.pick(&["a", "a/", "a/b", "é ?#%\"\\", "rumormill", &longest]);
        self.write(name, change);
    }

    /// Adds elements to a set until it is full.
    pub(super) fn fill_set(&mut self) {
        for number in 0..Limits::default().elements as usize {
            let element = text(&format!("{:036}", number + 100 * self.node));
            self.write("full set", ValidatedChange::Add(element));
        }
    }

    /// Writes values that exceed the limits together with those of the other nodes.
    pub(super) fn write_extremes(&mut self) {
        let values = (0..3).map(|_| self.draw_longest_value()).collect();
        self.write("siblings", ValidatedChange::PutAll(values));
        self.write("overflow", ValidatedChange::Increment(i64::MAX));
    }

    pub(super) fn deploy_large_bundle(&mut self) {
        let name = self.picker.pick(&["bundle", &"b".repeat(180)]).to_owned();
        let directory = Directory([1, 2, 3, self.picker.between(4, 9)]);
        let manifest = directory.manifest().hash;
        let chunks = [directory.chunks(), vec![directory.manifest()]].concat();
        let upload = self.cluster.request(self.node, UploadChunks { key: name.clone(), manifest, chunks });
        upload.expect("the node runs").expect("a valid upload");
        let mut body = DeployRequest::default();
        body.service = SITE.into();
        body.create = true;
        body.force = true;
        let request = Deploy {
            key: name.clone(),
            body,
            digest: manifest.to_string(),
            chunked: Some(directory.archive()),
            token: None,
        };
        self.cluster.request(self.node, request).expect("the node runs").expect("a valid bundle");
        assert!(self.cluster.store(self.node).register(&key(&name)).is_some());
    }

    /// The node refuses to add a leaf that exists, and to remove one that does not.
    fn change_leaf(&mut self) {
        let name = node_id(self.picker.between(10, 12) as usize);
        if self.picker.chance(40) {
            self.cluster.request(self.node, RemoveLeaf { name });
            return;
        }
        let mut grant = LeafGrant::default();
        grant.prefixes = (0..self.picker.pick(&[1, 16])).map(|number| format!("{number:064}")).collect();
        grant.services = (0..self.picker.pick(&[0, 8])).map(|number| format!("s{number:063}")).collect();
        let new_id = Some(self.picker.between(1, 1 << 40));
        self.cluster.request(self.node, GrantLeaf { name, new_id, grant });
    }

    fn write(&mut self, name: &str, change: ValidatedChange) {
        let response = self
            .cluster
            .request(self.node, WriteKey { key: name.to_owned(), change, condition: Condition::Always });
        assert!(matches!(response, Some(Ok(_) | Err(ChangeError::Write(_)))), "{response:?}");
    }

    fn draw_value(&mut self) -> Value {
        let json = match self.picker.between(0, 9) {
            0 => return self.draw_longest_value(),
            1 => "[".repeat(VALUE_DEPTH_MAX) + &"]".repeat(VALUE_DEPTH_MAX),
            _ => self.picker.pick(&AWKWARD_VALUES).to_owned(),
        };
        to_store_value(&serde_json::from_str(&json).expect("JSON")).expect("a valid value")
    }

    fn draw_longest_value(&mut self) -> Value {
        let digit = self.picker.between(0, 9).to_string();
        text(&digit.repeat(VALUE_BYTES_MAX - r#""""#.len()))
    }
}

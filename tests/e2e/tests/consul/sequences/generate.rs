//! Generates sequences of requests. Names and IDs come from small sets, so that requests often affect each other.

use crate::http::{Client, Response};
use crate::random::Random;
use serde_json::{Value, json};
use std::net::SocketAddr;

const SEQUENCE_LENGTH: usize = 25;

const SERVICE_NAMES: [&str; 2] = ["web", "db"];
const SERVICE_IDS: [&str; 3] = ["web", "db", "web:1"];
/// The IDs of TTL checks. `service:web:1` is a default ID for both `web` and `web:1`.
const CHECK_IDS: [&str; 6] = ["disk", "load", "service:web", "service:db", "service:web:1", "service:db:2"];
pub(super) const UNRUNNABLE_CHECK: &str = "unrunnable";
const STATUSES: [&str; 3] = ["passing", "warning", "critical"];
const KEYS: [&str; 5] = ["a", "ab", "a/", "a/b", "a/b%20c/d"];

#[derive(Debug, Clone)]
pub(super) struct Request {
    pub(super) method: &'static str,
    /// The path below `/v1/`.
    pub(super) path: String,
    pub(super) body: String,
    /// Whether `docs/reference/consul.md` lists the request as rejected. Consul does not receive such a request.
    pub(super) is_unsupported: bool,
}

/// The addresses that network checks connect to.
pub(super) struct Targets {
    /// A server that responds with the status in the path.
    pub(super) open: SocketAddr,
    pub(super) closed: SocketAddr,
}

struct Generator<'a> {
    random: Random,
    targets: &'a Targets,
    has_network_checks: bool,
}

pub(super) fn sequence(seed: u64, targets: &Targets) -> Vec<Request> {
    // Consul delays the first run of a network check by up to a second, so only some sequences have them.
    let has_network_checks = seed.is_multiple_of(3);
    let mut generator = Generator { random: Random::new(seed), targets, has_network_checks };
    let mut requests: Vec<Request> = Vec::new();
    for _ in 0..SEQUENCE_LENGTH {
        let repeats = !requests.is_empty() && generator.random.one_in(6);
        requests.push(if repeats { generator.random.pick(&requests) } else { generator.request() });
    }
    requests
}

impl Request {
    pub(super) fn put(path: String, body: String) -> Self {
        Self { method: "PUT", path, body, is_unsupported: false }
    }

    pub(super) fn send_to(&self, server: &Client) -> Response {
        server.send(self.method, &format!("/v1/{}", self.path), &self.body).expect("a response")
    }
}

impl Generator<'_> {
    fn request(&mut self) -> Request {
        match self.random.below(25) {
            0..6 => self.register_service(),
            6..10 => self.register_check(),
            10..15 => self.heartbeat(),
            15..18 => self.maintenance(),
            18..20 => self.deregister(),
            20..23 => self.key_operation(),
            23 => self.unrunnable_check(),
            _ => self.unsupported(),
        }
    }

    fn register_service(&mut self) -> Request {
        let mut service = json!({ "Name": self.random.pick(&SERVICE_NAMES) });
        self.maybe_set(&mut service, "ID", &SERVICE_IDS);
        self.maybe_set(&mut service, "Address", &["127.0.0.2", "::1", "localhost", ""]);
        self.maybe_set(&mut service, "Port", &[0, 80, 65_535]);
        self.maybe_set(&mut service, "Tags", &[json!(["a"]), json!(["b=c d", "a"]), json!([]), Value::Null]);
        self.maybe_set(&mut service, "Meta", &[json!({ "env": "prod", "Empty": "" }), json!({})]);
        self.maybe_set(
            &mut service,
            "Weights",
            &[json!({ "Passing": 3, "Warning": 2 }), json!({ "Passing": 2 })],
        );
        self.maybe_set(
            &mut service,
            "TaggedAddresses",
            &[json!({ "wan": { "Address": "127.0.0.3", "Port": 81 } })],
        );
        self.maybe_set(&mut service, "EnableTagOverride", &[true, false]);
        self.maybe_set(&mut service, "Check", &[json!({}), Value::Null]);
        if self.random.one_in(2) {
            service["Check"] = self.embedded_check();
        }
        if self.random.one_in(3) {
            service["Checks"] = (0..self.random.below(3)).map(|_| self.embedded_check()).collect();
        }
        self.maybe_damage(&mut service);
        let query =
            self.random.pick(&["", "", "?replace-existing-checks=false", "?replace-existing-checks=true"]);
        Request::put(format!("agent/service/register{query}"), service.to_string())
    }

    fn embedded_check(&mut self) -> Value {
        let mut check = self.check("CheckID");
        self.maybe_set(&mut check, "Name", &["alive"]);
        self.maybe_damage(&mut check);
        check
    }

    fn register_check(&mut self) -> Request {
        let mut check = self.check("ID");
        check["Name"] = self.random.pick(&["disk", "load"]).into();
        if !self.random.one_in(4) {
            check["ServiceID"] = self.random.pick(&SERVICE_IDS).into();
        }
        self.maybe_damage(&mut check);
        Request::put("agent/check/register".to_owned(), check.to_string())
    }

    fn check(&mut self, id_field: &str) -> Value {
        let mut check = json!({ "TTL": self.random.pick(&["1h", "1h30m", "3600.5s"]) });
        self.maybe_set(&mut check, id_field, &CHECK_IDS);
        if self.has_network_checks && self.random.one_in(2) {
            check = self.network_check(id_field);
        }
        self.maybe_set(&mut check, "Status", &STATUSES);
        self.maybe_set(&mut check, "Notes", &["first", "second"]);
        self.maybe_set(&mut check, "DeregisterCriticalServiceAfter", &["1h"]);
        check
    }

    /// Returns a check whose ID determines its target. A replaced check passes its status on, so with a shared ID the
    /// result would depend on whether that check had already run.
    fn network_check(&mut self, id_field: &str) -> Value {
        let Targets { open, closed } = self.targets;
        let status = self.random.pick(&[200, 204, 404, 429, 503]);
        let mut check = match self.random.below(9) {
            0 => json!({ id_field: "tcp-open", "TCP": open }),
            1 => json!({ id_field: "tcp-closed", "TCP": closed }),
            2 => json!({ id_field: "http-closed", "HTTP": format!("http://{closed}") }),
            3 => json!({ id_field: "tcp-unspecified", "TCP": format!("0.0.0.0:{}", open.port()) }),
            4 => {
                json!({ id_field: format!("any-{status}"), "HTTP": format!("http://0.0.0.0:{}/{status}", open.port()) })
            }
            5 => {
                json!({ id_field: format!("moved-{status}"), "HTTP": format!("http://{open}/301/307/{status}") })
            }
            _ => json!({ id_field: format!("http-{status}"), "HTTP": format!("http://{open}/{status}") }),
        };
        check["Interval"] = "1s".into();
        self.maybe_set(&mut check, "Timeout", &["1s", "5s"]);
        check
    }

    fn heartbeat(&mut self) -> Request {
        let id = self.random.pick(&CHECK_IDS);
        if self.random.one_in(3) {
            let mut update = json!({ "Status": self.random.pick(&STATUSES) });
            self.maybe_set(&mut update, "Output", &["fast", "slow"]);
            self.maybe_damage(&mut update);
            return Request::put(format!("agent/check/update/{id}"), update.to_string());
        }
        let verb = self.random.pick(&["pass", "pass", "warn", "fail"]);
        let query = self.random.pick(&["", "?note=busy"]);
        Request::put(format!("agent/check/{verb}/{id}{query}"), String::new())
    }

    fn maintenance(&mut self) -> Request {
        let switch =
            self.random.pick(&["enable=true", "enable=1", "enable=false", "enable=0", "enabel=true"]);
        let reason = self.random.pick(&["", "&reason=upgrade", "&reason=repair"]);
        if self.random.one_in(4) {
            return Request::put(format!("agent/maintenance?{switch}{reason}"), String::new());
        }
        let id = self.random.pick(&SERVICE_IDS);
        Request::put(format!("agent/service/maintenance/{id}?{switch}{reason}"), String::new())
    }

    fn deregister(&mut self) -> Request {
        let other_checks = ["_node_maintenance", "_service_maintenance:web", "tcp-closed", UNRUNNABLE_CHECK];
        let path = match self.random.below(5) {
            0..2 => format!("agent/service/deregister/{}", self.random.pick(&SERVICE_IDS)),
            2..4 => format!("agent/check/deregister/{}", self.random.pick(&CHECK_IDS)),
            _ => format!("agent/check/deregister/{}", self.random.pick(&other_checks)),
        };
        Request::put(path, String::new())
    }

    fn key_operation(&mut self) -> Request {
        let key = self.random.pick(&KEYS);
        if self.random.one_in(3) {
            let query = self.random.pick(&["", "?recurse", "?cas=0"]);
            return Request { method: "DELETE", ..Request::put(format!("kv/{key}{query}"), String::new()) };
        }
        let query = self.random.pick(&["", "?flags=0", "?cas=0"]);
        let value = self.random.pick(&["", "é", "1.50", "{ \"a\": null }"]);
        Request::put(format!("kv/{key}{query}"), value.to_owned())
    }

    /// Returns the registration of a check that a node rejects, and that fails in Consul.
    fn unrunnable_check(&mut self) -> Request {
        let url = format!("http://{}/503", self.targets.open);
        let mut check = json!({ "Name": UNRUNNABLE_CHECK, "HTTP": url, "Method": "POST", "Interval": "1s" });
        check["ServiceID"] = self.random.pick(&SERVICE_IDS).into();
        Request::put("agent/check/register".to_owned(), check.to_string())
    }

    fn unsupported(&mut self) -> Request {
        let mut service =
            self.random.pick(&[json!({ "Connect": { "Native": true } }), json!({ "Port": 70_000 })]);
        service["Name"] = self.random.pick(&SERVICE_NAMES).into();
        Request {
            is_unsupported: true,
            ..Request::put("agent/service/register".to_owned(), service.to_string())
        }
    }

    fn maybe_set<T: Clone + Into<Value>>(&mut self, object: &mut Value, field: &str, choices: &[T]) {
        if self.random.one_in(2) {
            object[field] = self.random.pick(choices).into();
        }
    }

    /// Sometimes misspells or removes a field, or changes its case or its type.
    fn maybe_damage(&mut self, object: &mut Value) {
        if !self.random.one_in(5) {
            return;
        }
        let fields = object.as_object_mut().expect("an object");
        let mut names: Vec<String> = fields.keys().cloned().collect();
        if fields.contains_key("Interval") {
            // A network check needs its own ID.
            names.retain(|name| name != "ID" && name != "CheckID");
        }
        let name = self.random.pick(&names);
        let value = fields.remove(&name).expect("the field exists");
        match self.random.below(4) {
            0 => object[format!("{name}x")] = value,
            1 => object[name.to_lowercase()] = value,
            2 => object[name] = json!([1]),
            _ => {}
        }
    }
}

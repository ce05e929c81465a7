use super::*;
use crate::dns::Domain;
use serde_json::json;

/// Builds a zone with one node (`n00`, `n01`, …) per service. Each row is the service's name, address and
/// health, and the node's status.
fn zone(services: &[[&str; 4]]) -> Zone {
    let (members, services): (Vec<_>, Vec<_>) = services
        .iter()
        .enumerate()
        .map(|(at, [name, address, health, status])| {
            let id = format!("n{at:02}");
            let url = format!("ws://10.0.0.{at}:7700/gossip");
            let member = json!({ "id": id, "status": status, "generation": 1, "incarnation": 1, "tags": {},
            "address": url, "is_self": false, "linked": false });
            let service = json!({ "node": id, "id": name, "name": name, "health": health, "reason": "",
            "address": address, "port": 80, "tags": {} });
            (member, service)
        })
        .unzip();
    Zone::new(
        Domain::default(),
        "dc1",
        &serde_json::from_value(json!({ "members": members, "services": services })).expect("a view"),
    )
}

fn query(name: &str, kind: &str) -> Message {
    let mut query = Message::query();
    query.add_query(Query::query(Name::from_ascii(name).expect("a name"), kind.parse().expect("a type")));
    query
}

fn ask(query: &Message, transport: Transport, zone: &Zone) -> Message {
    let source = RecordSource { zones: std::slice::from_ref(zone), ttl_s: 0, is_node_ready: true };
    let bytes = respond(&query.to_vec().expect("it encodes"), transport, &source).expect("a response");
    let response = Message::from_vec(&bytes).expect("it decodes");
    assert_eq!(response.to_vec().expect("it encodes").len(), bytes.len(), "nothing follows the records");
    assert_eq!((response.metadata.id, &response.queries), (query.metadata.id, &query.queries));
    response
}

#[test]
fn names_resolve_to_healthiest_instances() {
    use ResponseCode::{NXDomain, NoError, Refused, ServFail};
    let long = "x".repeat(64);
    let zone = zone(&[
        ["shop", "10.0.0.0", "up", "alive"],
        ["Shop", "fd00::1", "up", "suspect"],
        ["shop", "10.0.0.2", "degraded", "alive"],
        ["sick", "10.1.0.3", "down", "alive"],
        ["sick", "10.0.0.4", "down", "down"],
        ["db", "db.example", "up", "alive"],
        ["shop", "shop.example", "up", "alive"],
        ["inner", "n02.node.rumormill", "up", "alive"],
        ["loop", "loop.service.rumormill", "up", "alive"],
        ["a.b", "10.0.0.9", "up", "alive"],
        [&long, "10.0.0.10", "up", "alive"],
        ["odd", "host:80", "up", "alive"],
    ]);
    for (name, kind, code, records) in [
        ("sHoP.Service.rumormill.", "A", NoError, "10.0.0.0"),
        ("shop.service.rumormill.", "AAAA", NoError, "fd00::1"),
        ("shop.service.rumormill.", "TXT", NoError, ""),
        ("sick.service.rumormill.", "A", NoError, "10.1.0.3"),
        ("_sick._tcp.service.rumormill.", "SRV", NoError, "1 1 80 0a010003.addr.rumormill., 10.1.0.3"),
        ("db.service.rumormill.", "A", NoError, "db.example."),
        ("db.service.rumormill.", "SRV", NoError, "1 1 80 db.example."),
        ("inner.service.rumormill.", "A", NoError, "n02.node.rumormill., 10.0.0.2"),
        ("loop.service.rumormill.", "A", ServFail, ""),
        ("n04.node.rumormill.", "A", NoError, ""),
        ("service.rumormill.", "A", NoError, ""),
        ("a.b.service.rumormill.", "A", NXDomain, ""),
        ("rumormill.example.", "A", Refused, ""),
        ("shop.service.dc1.dc.rumormill.", "A", NoError, "10.0.0.0"),
        ("_shop._tcp.service.rumormill.", "A", NoError, "10.0.0.0"),
        ("0.0.0.10.in-addr.arpa.", "PTR", NoError, "n00.node.rumormill."),
        ("3.0.1.10.in-addr.arpa.", "PTR", NoError, "sick.service.rumormill."),
        ("9.9.9.10.in-addr.arpa.", "PTR", Refused, ""),
        ("rumormill.", "AXFR", Refused, ""),
    ] {
        let response = ask(&query(name, kind), Transport::Udp, &zone);
        let returned: Vec<_> = response
            .answers
            .iter()
            .chain(&response.additionals)
            .map(|record| record.data.to_string())
            .collect();
        assert_eq!(
            (response.metadata.response_code, &*returned.join(", ")),
            (code, records),
            "{name} {kind}"
        );
        let is_absent = returned.is_empty() && [NoError, NXDomain].contains(&code);
        assert_eq!(response.authorities.len(), usize::from(is_absent), "{name} {kind}");
    }
    let left_out = ["service 'a.b'", &format!("service '{long}'"), "the address of service 'odd' on 'n11'"];
    assert_eq!(Vec::from_iter(zone.unrepresentable_names), left_out);
}

#[test]
fn long_answers_are_shuffled_and_truncated() {
    let addresses: Vec<String> = (0..60).map(|at| format!("10.0.0.{at}")).collect();
    let services: Vec<_> = addresses.iter().map(|address| ["shop", address, "up", "alive"]).collect();
    let few = zone(&services[..10]);
    let many = zone(&services);
    let [mut a, srv] = ["A", "SRV"].map(|kind| query("shop.service.rumormill.", kind));
    let shape =
        |message: Message| (message.metadata.truncation, message.answers.len(), message.additionals.len());
    assert_eq!(shape(ask(&a, Transport::Udp, &many)), (true, 29, 0));
    assert_eq!(shape(ask(&srv, Transport::Tcp, &many)), (false, 60, 60));
    assert_eq!(shape(ask(&srv, Transport::Udp, &few)), (false, 10, 0));
    a.edns.insert(Edns::new()).set_max_payload(4_096);
    assert_eq!(shape(ask(&a, Transport::Udp, &many)), (false, 60, 0));
    assert_ne!(ask(&a, Transport::Udp, &many).answers, ask(&a, Transport::Udp, &many).answers);
    a.edns.insert(Edns::new()).set_version(1);
    assert_eq!(u16::from(ask(&a, Transport::Udp, &many).metadata.response_code), 16, "BADVERS");
}

#[test]
fn malformed_query_gets_formerr_and_unready_node_servfail() {
    let source = RecordSource { zones: &[zone(&[])], ttl_s: 0, is_node_ready: false };
    let code = |bytes: &[u8]| {
        let response = respond(bytes, Transport::Udp, &source)?;
        assert_eq!(respond(&response, Transport::Udp, &source), None);
        Some(Message::from_vec(&response).expect("it decodes").metadata.response_code)
    };
    let bytes = query("shop.service.rumormill.", "A").to_vec().expect("it encodes");
    assert_eq!(code(&bytes), Some(ResponseCode::ServFail));
    for length in 0..bytes.len() {
        assert_eq!(code(&bytes[..length]), (length >= 12).then_some(ResponseCode::FormErr));
    }
}

#[test]
fn node_that_is_not_ready_does_not_return_a_partial_list_of_instances() {
    let source = RecordSource {
        zones: &[zone(&[["shop", "10.0.0.9", "down", "alive"]])],
        ttl_s: 0,
        is_node_ready: false,
    };
    let code = |name, kind| {
        let bytes = query(name, kind).to_vec().expect("it encodes");
        let response = respond(&bytes, Transport::Udp, &source).expect("a response");
        Message::from_vec(&response).expect("it decodes").metadata.response_code
    };
    assert_eq!(code("shop.service.rumormill.", "A"), ResponseCode::ServFail);
    assert_eq!(code("n00.node.rumormill.", "A"), ResponseCode::NoError);
    assert_eq!(code("n00.node.rumormill.", "AAAA"), ResponseCode::NoError);
    assert_eq!(code("n01.node.rumormill.", "AAAA"), ResponseCode::ServFail);
}

#[test]
fn leaving_node_answers_as_before_and_maintenance_is_never_a_fallback() {
    let member = |id: &str| {
        json!({ "id": id, "status": "leaving", "generation": 1, "incarnation": 1, "tags": {},
            "address": "ws://10.0.0.1:7700/gossip", "is_self": id == "a", "linked": false })
    };
    let instance = |node: &str, name: &str, port: u16, health: &str| {
        json!({ "node": node, "id": port.to_string(), "name": name, "health": "down", "reason": "", "tags": {},
            "address": "10.0.0.1", "port": port, "reported": { "health": health, "reason": "" },
            "weights": { "passing": 5, "warning": 2 }, "maintenance": (name == "held").then_some("upgrade") })
    };
    let services = [
        instance("a", "shop", 81, "up"),
        instance("a", "shop", 82, "down"),
        instance("a", "slow", 83, "degraded"),
        instance("a", "held", 84, "up"),
        instance("b", "shop", 85, "up"),
    ];
    let catalog = json!({ "members": [member("a"), member("b")], "services": services });
    let zone = Zone::new(Domain::default(), "dc1", &serde_json::from_value(catalog).expect("a catalog"));
    for (name, kind, records) in [
        ("shop.service.rumormill.", "SRV", "1 5 81 a.node.rumormill."),
        ("slow.service.rumormill.", "SRV", "1 2 83 a.node.rumormill."),
        ("held.service.rumormill.", "A", ""),
        ("a.node.rumormill.", "A", "10.0.0.1"),
        ("b.node.rumormill.", "A", ""),
    ] {
        let response = ask(&query(name, kind), Transport::Udp, &zone);
        let answers =
            Vec::from_iter(response.answers.iter().map(|record| record.data.to_string())).join(", ");
        assert_eq!((response.metadata.response_code, &*answers), (ResponseCode::NoError, records), "{name}");
    }
}

#[test]
fn tags_datacenter_and_domain_select_the_instances() {
    use ResponseCode::{NXDomain, NoError, ServFail};
    let member = json!({ "id": "n1", "status": "alive", "generation": 1, "incarnation": 1, "tags": {},
        "address": "ws://10.0.0.1:7700/gossip", "is_self": false, "linked": false });
    let instances = [
        ("web", "10.0.0.1", "up", "Active"),
        ("web", "10.0.0.2", "degraded", "v1.2"),
        ("web", "10.0.0.3", "down", "old"),
        ("sealed", "10.0.0.4", "down", ""),
        ("alias", "n1.node.rumormill", "up", ""),
    ];
    let instances = instances.map(|(name, address, health, label)| {
        json!({ "node": "n1", "id": address, "name": name, "health": health, "reason": "",
            "address": address, "port": 80, "tags": {}, "labels": [label] })
    });
    let catalog = json!({ "members": [member], "services": instances });
    let catalog = serde_json::from_value(catalog).expect("a catalog");
    let domains = ["rumormill", "consul.", "gossip.example"];
    let zones = domains.map(|domain| Zone::new(domain.parse().expect("a domain"), "EU", &catalog));
    for (name, kind, code, expected) in [
        ("web.service.consul.", "A", NoError, "10.0.0.1, 10.0.0.2"),
        ("web.service.eu.CONSUL.", "A", NoError, "10.0.0.1, 10.0.0.2"),
        ("web.service.us.consul.", "A", ServFail, ""),
        ("web.query.consul.", "A", ServFail, ""),
        ("web.service.us.rumormill.", "A", NXDomain, ""),
        ("web.service.gossip.example.", "A", NoError, "10.0.0.1"),
        ("active.web.service.consul.", "A", NoError, "10.0.0.1"),
        ("v1.2.web.service.eu.consul.", "A", NoError, "10.0.0.2"),
        ("old.web.service.consul.", "A", NXDomain, ""),
        ("old.web.service.rumormill.", "A", NoError, "10.0.0.3"),
        ("typo.web.service.rumormill.", "A", NXDomain, ""),
        ("sealed.service.consul.", "A", NXDomain, ""),
        ("sealed.service.rumormill.", "A", NoError, "10.0.0.4"),
        ("alias.service.consul.", "A", NoError, "10.0.0.1, n1.node.rumormill."),
        ("_web._tcp.service.consul.", "SRV", NoError, "1 1 80 0a000002.addr.consul., 1 1 80 n1.node.consul."),
        ("_web._active.service.eu.consul.", "SRV", NoError, "1 1 80 n1.node.consul."),
        ("_web._active.consul.", "SRV", NoError, "1 1 80 n1.node.consul."),
        ("n1.node.eu.consul.", "A", NoError, "10.0.0.1"),
        ("eu.consul.", "A", NoError, ""),
    ] {
        let request = query(name, kind).to_vec().expect("it encodes");
        let resolve = |is_ready| {
            let bytes = respond(
                &request,
                Transport::Tcp,
                &RecordSource { zones: &zones, ttl_s: 0, is_node_ready: is_ready },
            );
            Message::from_vec(&bytes.expect("a response")).expect("it decodes")
        };
        let response = resolve(true);
        let mut answers: Vec<_> = response.answers.iter().map(|record| record.data.to_string()).collect();
        answers.sort();
        assert_eq!(response.metadata.response_code, code, "{name}");
        assert_eq!(answers.join(", "), expected, "{name}");
        let unready_code = if name.contains(".node.") { NoError } else { ServFail };
        assert_eq!(resolve(false).metadata.response_code, unready_code, "{name}");
    }
}

#[test]
fn consul_domain_has_node_tags_and_tagged_ipv6_addresses() {
    let member = json!({ "id": "a", "status": "alive", "generation": 1, "incarnation": 1, "tags": { "zone": "eu" },
        "address": "ws://10.0.0.1:7700/gossip", "is_self": false, "linked": false });
    let service = json!({ "node": "a", "id": "web", "name": "web", "health": "up", "reason": "", "address": "10.0.0.1", "port": 80,
        "tags": {}, "tagged_addresses": [{ "tag": "lan_ipv6", "address": "fd00::1", "port": 80 }] });
    let catalog =
        serde_json::from_value(json!({ "members": [member], "services": [service] })).expect("a view");
    let zone = Zone::new("consul".parse().expect("a domain"), "dc1", &catalog);
    for (name, kind, expected) in [
        ("a.node.consul.", "TXT", "zone=eu"),
        ("web.service.consul.", "AAAA", "fd00::1"),
        ("web.service.consul.", "SRV", "1 1 80 a.node.consul."),
    ] {
        assert_eq!(ask(&query(name, kind), Transport::Udp, &zone).answers[0].data.to_string(), expected);
    }
}

use super::fixture::Fixture;
use super::{free_ports, until};
use crate::support::LIMIT;
use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::RecordType;
use std::io::{Read, Write};
use std::net::{TcpStream, UdpSocket};

fn query(name: &str, kind: RecordType) -> Vec<u8> {
    Message::query()
        .add_query(Query::query(name.parse().expect("a name"), kind))
        .to_vec()
        .expect("it encodes")
}

/// Returns the answer records of a response, each formatted as `TTL DATA`.
fn answers(response: &[u8]) -> Vec<String> {
    let response = Message::from_vec(response).expect("it decodes");
    response.answers.iter().map(|record| format!("{} {}", record.ttl, record.data)).collect()
}

#[test]
#[cfg(unix)]
fn down_node_is_immediately_excluded_from_answers() {
    let dns = free_ports(1);
    let fixture =
        Fixture::new("dns-1", &format!("dns: {dns}\nservices: [{{name: shop, port: 81}}, {{name: a/b}}]"));
    let peer = fixture.peer("dns-2", "services: [{name: shop, port: 82}]");
    let socket = UdpSocket::bind("127.0.0.1:0").expect("a port");
    socket.set_read_timeout(Some(LIMIT)).expect("a time");
    let request = || {
        socket.send_to(&query("shop.service.rumormill.", RecordType::SRV), &dns).expect("sent");
        let mut response = [0; 512];
        let length = socket.recv(&mut response).expect("a response");
        answers(&response[..length])
    };
    until("both instances", || (request().len() == 2).then_some(()));
    drop(peer);
    fixture.node.holds("dns-2", "down");
    assert_eq!(request(), ["0 1 1 81 dns-1.node.rumormill."]);
    assert!(fixture.run("rumormill status").contains("not valid DNS names: service 'a/b'"));
    assert_eq!(fixture.node.request(&["status"])["dns"]["listen"], dns);
    fixture.fails(&format!("rumormill run --listen 127.0.0.1:0 --dns {dns}"), 1, "--dns");
}

#[test]
fn pipelined_tcp_queries_are_answered_despite_idle_connections() {
    let dns = free_ports(1);
    let _scene = Fixture::new("dns-tcp", &format!("dns: {dns}\ndns_ttl_s: 5"));
    let mut streams: Vec<_> = (0..130).map(|_| TcpStream::connect(&dns).expect("connect")).collect();
    let stream = streams.last_mut().expect("many");
    stream.set_read_timeout(Some(LIMIT)).expect("a time");
    let query = query("dns-tcp.node.rumormill.", RecordType::A);
    stream.write_all(&[&[0, query.len() as u8], &query[..]].concat().repeat(2)).expect("sent");
    for _ in 0..2 {
        let mut length = [0; 2];
        stream.read_exact(&mut length).expect("a length");
        let mut response = vec![0; u16::from_be_bytes(length).into()];
        stream.read_exact(&mut response).expect("a response");
        assert_eq!(answers(&response), ["5 127.0.0.1"]);
    }
}

/// Sends a query over UDP and returns the response.
fn exchange(dns: &str, query: &[u8]) -> Message {
    let socket = UdpSocket::bind("127.0.0.1:0").expect("a port");
    socket.set_read_timeout(Some(LIMIT)).expect("a time");
    socket.send_to(query, dns).expect("sent");
    let mut response = vec![0; 65_535];
    let length = socket.recv(&mut response).expect("a response");
    Message::from_vec(&response[..length]).expect("it decodes")
}

/// Returns the response code and the sorted answers. The query offers a large payload size.
fn look_up(dns: &str, name: &str, kind: RecordType) -> (ResponseCode, Vec<String>) {
    let mut query = Message::from_vec(&query(name, kind)).expect("it decodes");
    query.edns.insert(Edns::new()).set_max_payload(u16::MAX);
    let response = exchange(dns, &query.to_vec().expect("it encodes"));
    assert!(!response.metadata.truncation, "{name} {kind}");
    let mut answers: Vec<String> = response.answers.iter().map(|record| record.data.to_string()).collect();
    answers.sort();
    (response.metadata.response_code, answers)
}

#[test]
fn node_name_with_dots_resolves() {
    let dns = free_ports(1);
    let _node = Fixture::new("web1.eu.example", &format!("dns: {dns}\nservices: [{{name: shop, port: 81}}]"));
    for (name, kind, records) in [
        ("web1.eu.example.node.rumormill.", RecordType::A, &["127.0.0.1"][..]),
        ("eu.example.node.rumormill.", RecordType::A, &[]),
        ("example.node.rumormill.", RecordType::A, &[]),
        ("node.rumormill.", RecordType::A, &[]),
        ("shop.service.rumormill.", RecordType::SRV, &["1 1 81 web1.eu.example.node.rumormill."]),
        ("rumormill.", RecordType::NS, &["rumormill."]),
    ] {
        let (code, answers) = until("the node to be ready", || {
            Some(look_up(&dns, name, kind)).filter(|(code, _)| *code != ResponseCode::ServFail)
        });
        assert_eq!(
            (code, Vec::from_iter(answers.iter().map(String::as_str))),
            (ResponseCode::NoError, records.to_vec()),
            "{name}"
        );
    }
}

#[test]
fn formerr_for_a_malformed_option_has_an_opt_record() {
    let dns = free_ports(1);
    let _node = Fixture::new("dns-formerr", &format!("dns: {dns}"));
    let mut query = query("rumormill.", RecordType::SOA);
    query[11] = 1;
    // An OPT record with a client subnet option that is one byte long.
    query.extend([0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 5, 0, 8, 0, 1, 9]);
    let response = exchange(&dns, &query);
    assert_eq!((response.metadata.response_code, response.edns.is_some()), (ResponseCode::FormErr, true));
}

/// The response exceeds the usual limit for UDP, which does not apply to a client on the same machine.
#[test]
fn all_256_instances_of_one_node_are_in_the_first_answer() {
    let dns = free_ports(1);
    let instance =
        |at: u16| format!("{{name: shop, id: shop-{at}, address: 10.0.0.{}, port: {}}}", at / 2, 1_000 + at);
    let services = Vec::from_iter((0..256).map(instance)).join(", ");
    let _node = Fixture::new("dns-instances", &format!("dns: {dns}\nservices: [{services}]"));
    let answers = |kind| {
        until("the node to be ready", || {
            let (code, answers) = look_up(&dns, "shop.service.rumormill.", kind);
            (code != ResponseCode::ServFail).then_some(answers)
        })
    };
    let expected = (0..256).map(|at| format!("1 1 {} 0a0000{:02x}.addr.rumormill.", 1_000 + at, at / 2));
    assert_eq!(answers(RecordType::SRV), Vec::from_iter(expected));
    assert_eq!(answers(RecordType::A).len(), 128);
    assert_eq!(look_up(&dns, "0a00007f.addr.rumormill.", RecordType::A).1, ["10.0.0.127"]);
}

#[test]
#[cfg(unix)]
fn advertised_host_name_causes_a_warning() {
    let fixture = Fixture::new("dns-alias", "");
    let run = "rumormill run --listen 127.0.0.1:0 --advertise http://localhost:1 --dns 127.0.0.1:0 --until-stdin-ends";
    let log = fixture.run(&format!("{run} </dev/null 2>&1"));
    assert!(log.contains("advertises a host name"), "{log}");
}

use super::fixture::Fixture;
use super::{free_ports, until};
use crate::support::LIMIT;
use hickory_proto::op::{Message, Query};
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

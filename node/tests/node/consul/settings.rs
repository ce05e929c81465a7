use crate::commands::{Process, fails, free_ports, rumormill, succeeds, until};
use std::io::{Write, read_to_string};
use std::net::{TcpListener, TcpStream};

#[test]
fn settings_enable_the_api_its_datacenter_and_cas() {
    let mut command = rumormill(&[]);
    let address = free_ports(1);
    command.env("RUMORMILL_CONSUL_DATACENTER", "lab").env("RUMORMILL_CONSUL_CAS", "yes");
    let _node = Process::start_by(command, "a", "127.0.0.1:0", &["--consul", &address, "--insecure"]);
    for (request, body) in [("GET /v1/catalog/datacenters", r#"["lab"]"#), ("PUT /v1/kv/k?cas=0", "true")] {
        let mut stream = TcpStream::connect(&address).expect("the node listens");
        stream.write_all(format!("{request} HTTP/1.0\r\n\r\n").as_bytes()).expect("the node reads");
        let response = read_to_string(stream).expect("the node responds");
        assert!(response.ends_with(body), "{response}");
    }
}

#[test]
fn unusable_settings_prevent_the_start() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = taken.local_addr().expect("an address").to_string();
    fails(&["run", "--listen", "127.0.0.1:0", "--consul", &address], 1, &[&address, "--consul"]);
    fails(&["run", "--listen", "127.0.0.1:0", "--consul", "no address"], 2, &["'consul' cannot be"]);
    let output = rumormill(&["run", "--print-config"]).env("RUMORMILL_CONSUL_DATACENTER", "a b").output();
    assert_eq!(output.expect("the binary runs").status.code(), Some(2));
}

#[test]
fn status_names_the_maintenance_of_a_node_without_instances() {
    let address = free_ports(1);
    let node = Process::start("a", "127.0.0.1:0", &["--consul", &address, "--insecure"]);
    for (enable, expected) in [(true, "[info] a is in maintenance; kernel"), (false, "none")] {
        let request = format!("PUT /v1/agent/maintenance?enable={enable}&reason=kernel HTTP/1.0\r\n\r\n");
        let mut stream = TcpStream::connect(&address).expect("the node listens");
        stream.write_all(request.as_bytes()).expect("the node reads");
        read_to_string(stream).expect("the node responds");
        until(expected, || {
            let status = succeeds(&["status", "--insecure", "--url", &node.url]);
            status
                .lines()
                .filter(|line| line.starts_with("incident"))
                .eq([format!("incident  {expected}")])
                .then_some(())
        });
    }
}

//! The recipe of `docs/operate/remote-machines.md`, with nginx and tinyproxy. The site has no DNS, and no route to the hubs.

use crate::machines::{Node, add_machine, add_router, directory, in_namespace, recipe, run, shell};
use crate::slow_links::measure_monthly_traffic;
use crate::{text, until};
use std::fs;

const PROXY: &str = "http://site:secret@203.0.113.3:3128";

/// Servers with typical faults: no upgrades, TLS in front of an ordinary port, and no reachable node.
const FAULTY_SERVERS: &str =
    "ssl_certificate cert.pem; ssl_certificate_key key.pem; proxy_ssl_protocols TLSv1.3;
    server { listen 8001 ssl; location / { proxy_pass http://hubs; } }
    server { listen 8002 ssl; ssl_protocols TLSv1.3; location / { proxy_pass https://hubs; } }
    server { listen 8004 ssl; ssl_protocols TLSv1.3; location / { proxy_pass http://hubs; } }
    server { listen 8003 ssl; location / { proxy_pass http://10.0.0.11:9; } }";

struct Servers {
    hubs: [Node; 2],
    nginx: Node,
    proxy: Node,
}

impl Servers {
    fn start() -> Self {
        add_gateway();
        add_machine("proxy", "internet", "203.0.113.3");
        add_machine("site", &add_router(1), "192.168.1.2");
        write("tinyproxy.conf", "Port 3128\nListen 203.0.113.3\nBasicAuth site secret\nTimeout 600\n");
        let hubs = [1, 2].map(|hub| {
            Node::start(
                "On each hub behind the proxy",
                &format!("hub{hub}"),
                "gateway",
                &format!("10.0.0.1{hub}"),
            )
        });
        hubs[0].wait_for_output("members", "alive", 2);
        Self { hubs, nginx: start_nginx(), proxy: start_proxy() }
    }
}

/// Adds the machine of the reverse proxy, with its files and the private network of the hubs.
pub(crate) fn add_gateway() {
    add_machine("gateway", "internet", "203.0.113.2");
    run("ip -n gateway link add lan type bridge
            ip -n gateway address add 10.0.0.1/24 dev lan
            ip -n gateway link set lan up
            ip netns exec gateway sh -c 'echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start'
            echo 203.0.113.2 gossip.example other.example > hosts");
    write_certificates();
    // Like a web application firewall, the proxy rejects requests that have no `User-Agent`.
    let server = recipe("In the http block of nginx").replace("/etc/ssl/gossip/", "");
    let server = server.replace("server_name", r#"if ($http_user_agent = "") { return 403; } server_name"#);
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path .;"))
        .concat();
    write(
        "nginx.conf",
        &format!(
            "daemon off; master_process off; pid pid; events {{}}
            http {{ access_log access.log; {temporary} {server} {FAULTY_SERVERS} }}"
        ),
    );
}

fn write(name: &str, content: &str) {
    fs::write(directory().join(name), content).expect("write the file");
}

fn write_certificates() {
    run("key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
        openssl req -x509 $key -subj /CN=ca -keyout ca-key.pem -out ca.pem
        openssl req -x509 $key -subj /CN=gossip -keyout key.pem -out cert.pem -CA ca.pem -CAkey ca-key.pem \\
            -addext subjectAltName=DNS:gossip.example -addext basicConstraints=CA:FALSE");
}

fn wait_for_port(machine: &str, port: u16) {
    until("the port", || {
        run(&format!("ip netns exec {machine} ss -ltn")).contains(&format!(":{port} ")).then_some(())
    });
}

pub(crate) fn start_nginx() -> Node {
    let nginx = Node::spawn(
        "nginx",
        "gateway",
        "",
        "unshare --map-user=1 --map-group=1 nginx -e stderr -p \"$PWD\" -c \"$PWD/../nginx.conf\"",
    );
    wait_for_port("gateway", 8003);
    nginx
}

fn start_proxy() -> Node {
    // Only the proxy can resolve the name, because `ip netns exec` gives each command its own mounts.
    let proxy = Node::spawn(
        "proxy",
        "proxy",
        "",
        "sh -ec 'mount --bind ../hosts /etc/hosts; exec tinyproxy -d -c ../tinyproxy.conf'",
    );
    wait_for_port("proxy", 3128);
    proxy
}

fn start_site(flags: &str) -> Node {
    Node::spawn(
        "site",
        "site",
        "",
        &format!("{} --ca-file ../ca.pem {flags}", recipe("At each site behind a proxy")),
    )
}

/// Returns the variables with which a command reaches the hubs.
fn remote_settings() -> String {
    let ca_file = directory().join("ca.pem");
    format!(
        "HTTPS_PROXY={PROXY} RUMORMILL_URL=https://gossip.example RUMORMILL_CA_FILE='{}'",
        ca_file.display()
    )
}

pub(crate) fn site_and_commands_work_through_both_proxies() {
    in_namespace("proxies::site_and_commands_work_through_both_proxies", || {
        let Servers { hubs, mut nginx, mut proxy } = Servers::start();
        let site = start_site("");
        site.wait_for_output("members", ", hub", 1);
        hubs[1].wait_for_output("status", "site, rumormill ", 1);

        nginx.running.kill();
        site.wait_for_output("status", "wss://gossip.example/tunnel: the proxy", 1);
        let _nginx = start_nginx();
        site.assert_write_reaches(&hubs[0], "after-nginx");
        proxy.running.kill();
        site.wait_for_output("status", "the proxy http://203.0.113.3:3128 is unreachable", 1);
        let _proxy = start_proxy();
        hubs[1].assert_write_reaches(&site, "after-the-proxy");
        assert!(!site.log().contains("secret"));

        let token = hubs[0].run("token --role write --prefix shop/");
        let remote = format!(
            "{} RUMORMILL_KEY_FILE=none RUMORMILL_TOKEN={} rumormill",
            remote_settings(),
            token.trim()
        );
        let run_remotely = |arguments: &str| run(&format!("ip netns exec site env {remote} {arguments}"));
        run_remotely("set shop/rules one");
        write("template", r#"{{ key("shop/rules") }}"#);
        run_remotely("render template rendered --once");
        assert_eq!(run("cat rendered"), "one");
        let watch = Node::spawn("watch", "site", "", &format!("{remote} watch shop/"));

        site.run("service add shop --address 192.168.1.2 --port 80");
        let _consumer =
            Node::spawn("consumer", "site", "", "rumormill render ../template staged --staged shop");
        until("the consumer", || directory().join("consumer/staged").exists().then_some(()));
        for hub in &hubs {
            hub.wait_for_output("service list", "192.168.1.2", 1);
        }
        run_remotely("rollout start shop/rules two --service shop --unchecked --soak 1s --yes");
        assert_eq!(run("cat consumer/staged"), "two");
        watch.wait_for_log("two");
    });
}

pub(crate) fn restarts_of_the_reverse_proxy_mark_no_member_as_down() {
    in_namespace("proxies::restarts_of_the_reverse_proxy_mark_no_member_as_down", || {
        let mut servers = Servers::start();
        let site = start_site("");
        for round in 0..5 {
            site.wait_for_output("members", ", hub", 1);
            servers.nginx.running.kill();
            servers.nginx = start_nginx();
            site.assert_write_reaches(&servers.hubs[0], &format!("round{round}"));
        }
        for node in servers.hubs.iter().chain([&site]) {
            assert!(!node.log().contains("status=down"), "{}", node.log());
        }
    });
}

/// Returns `true` if the bytes contain the marker under any WebSocket mask. A mask repeats after four bytes, so it cancels out.
fn contains_masked(bytes: &[u8], marker: &str) -> bool {
    let cancel_mask =
        |bytes: &[u8]| bytes.windows(5).map(|window| window[0] ^ window[4]).collect::<Vec<u8>>();
    let wanted = cancel_mask(marker.as_bytes());
    cancel_mask(bytes).windows(wanted.len()).any(|window| window == wanted)
}

pub(crate) fn reverse_proxy_cannot_read_the_tunnel() {
    in_namespace("proxies::reverse_proxy_cannot_read_the_tunnel", || {
        let servers = Servers::start();
        write(
            "capture.py",
            "import socket
lan: socket.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
lan.bind(('lan', 0))
with open('packets', 'wb', buffering=0) as packets:
    print('capturing', flush=True)
    while True:
        packets.write(lan.recv(65536))
",
        );
        let capture = Node::spawn("capture", "gateway", "", "python3 ../capture.py");
        capture.wait_for_log("capturing");
        let site = start_site("");
        site.wait_for_output("members", "alive", 3);
        site.run("set up confidential-marker");
        servers.hubs[0].wait_for_output("get up", "confidential-marker", 1);
        let remote = format!("ip netns exec site env {} rumormill", remote_settings());
        run(&format!("{remote} set down confidential-marker"));
        site.wait_for_output("get down", "confidential-marker", 1);

        // A request with a token is not tunnelled, so it shows that the capture works.
        run(&format!("{remote} set plain readable-control-value --token $(rumormill token --role write)"));
        let packets = || fs::read(directory().join("capture/packets")).expect("the capture exists");
        until("the control value", || contains_masked(&packets(), "readable-control-value").then_some(()));
        assert!(!contains_masked(&packets(), "confidential-marker"));
    });
}

pub(crate) fn each_fault_has_its_own_message() {
    in_namespace("proxies::each_fault_has_its_own_message", || {
        let servers = Servers::start();
        let command = format!(
            "ip netns exec site env HTTPS_PROXY={PROXY} rumormill get key --url https://gossip.example --token abc"
        );
        let output = shell(&command).output().expect("a shell");
        assert!(text(&output.stderr).contains("not trusted"), "{output:?}");
        assert_eq!(run("cat nginx/access.log"), "", "the token was sent");

        run("rumormill keygen --key-file old-key");
        let faults = [
            ("https://other.example", "certificate for another name"),
            ("https://gossip.example --proxy 203.0.113.3:3128", "requires authentication (HTTP 407)"),
            ("https://gossip.example --proxy http://site:wrong@203.0.113.3:3128", "rejected the user name"),
            ("https://gossip.example:8001", "does not forward WebSocket upgrades"),
            ("https://gossip.example:8003", "cannot reach a node (HTTP 502"),
            ("https://gossip.example --key-file ../old-key", "no key matched"),
            ("http://203.0.113.2:443", "a proxy terminates TLS"),
            ("http://203.0.113.2:8004", "a proxy terminates TLS"),
            (&format!("http://gossip.example:8002 --proxy {PROXY}"), "a proxy terminates TLS"),
        ];
        for (seed, message) in faults {
            let command = format!(
                "HTTPS_PROXY={PROXY} rumormill run --outbound-only --ca-file ../ca.pem --join {seed}"
            );
            let site = Node::spawn("site", "site", "", &command);
            let status = if seed.contains("old-key") { "status --key-file old-key" } else { "status" };
            site.wait_for_output(status, message, 1);
            site.wait_for_log(message);
        }
        assert!(servers.hubs.iter().any(|hub| hub.log().contains("forwarded_for=203.0.113.3")));
    });
}

pub(crate) fn metered_site_uses_less_than_100_mb_a_month() {
    in_namespace("proxies::metered_site_uses_less_than_100_mb_a_month", || {
        let servers = Servers::start();
        let site = start_site("--heartbeat-ms 30000");
        assert!(measure_monthly_traffic("through both proxies", &site, &servers.hubs[0]) <= 100);
    });
}

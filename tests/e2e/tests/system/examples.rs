//! Runs the commands of the guide pages that describe no scenario of their own.
//!
//! Each test has a private network, so the commands keep their default ports and their addresses.

use crate::fixture::Group;
use crate::machines::{directory, in_namespace, run, shell};
use crate::output::Example;
use crate::until;
use std::fs;

/// Returns the code blocks of a page that are in `language`.
pub(crate) fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let all = page.split("```").skip(1).step_by(2);
    all.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

/// Returns the scripts of a page. Panics unless it has `COUNT`, so that a new script needs a test.
pub(crate) fn scripts<const COUNT: usize>(page: &str) -> [&str; COUNT] {
    blocks(page, "sh").try_into().expect("the test knows every script of the page")
}

pub(crate) fn write(file: &str, content: &str) {
    fs::write(directory().join(file), content).expect("write the file");
}

pub(crate) fn read(file: &str) -> String {
    fs::read_to_string(directory().join(file)).unwrap_or_default()
}

pub(crate) fn spawn(script: &str) -> Group {
    Group::spawn(&mut shell(script)).expect("a shell")
}

fn start_node(script: &str) -> Group {
    run("ip link set lo up");
    let node = spawn(&format!("exec {script}"));
    wait_for_output("rumormill members", "alive");
    node
}

#[track_caller]
fn wait_for_output(script: &str, part: &str) {
    let script = format!("{} || true", script.trim());
    until(&format!("{part:?} from {script}"), || run(&script).contains(part).then_some(()));
}

pub(crate) fn services_are_registered_checked_and_resolved() {
    in_namespace("examples::services_are_registered_checked_and_resolved", || {
        let page = include_str!("../../../../docs/discover/services.md");
        let [register, list, resolve] = scripts(page);
        write("node.yaml", "dns: 127.0.0.1:7753\n");
        let node = start_node("rumormill run --name a --config node.yaml");
        run(register);
        Example::find(page, list).check(run);
        Example::find(page, resolve).check(run);
        drop(node);

        write("node.yaml", blocks(page, "yaml")[0]);
        write("healthz", "");
        let _shop = spawn("python3 -m http.server 8080 --bind 127.0.0.1");
        let _node = start_node("rumormill run --config node.yaml");
        wait_for_output("rumormill service list shop", " up ");
        wait_for_output("rumormill service list db", " down ");
    });
}

pub(crate) fn key_tokens_and_certificate_protect_a_node() {
    in_namespace("examples::key_tokens_and_certificate_protect_a_node", || {
        let page = include_str!("../../../../docs/operate/security.md");
        let [keygen, tokens, scoped_token, writes, certificates] = scripts(page);
        Example::find(page, keygen).check(|script| {
            run(&format!("export XDG_CONFIG_HOME=$PWD/config; {script} test -s config/rumormill/key"))
        });
        run("key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
            openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.pem
            openssl req -x509 $key -subj /CN=gossip -keyout node.key -out node.pem -CA ca.pem -CAkey ca.key \\
                -addext subjectAltName=DNS:gossip.example,IP:10.0.0.1 -addext basicConstraints=CA:FALSE
            ip address add 10.0.0.1/32 dev lo
            echo 10.0.0.1 gossip.example > hosts
            mount --bind hosts /etc/hosts");
        let (start, request) = certificates.split_at(certificates.find("curl").expect("a request"));
        let _node = start_node(start);

        Example::find(page, scoped_token).check(|script| run(&format!("{script} echo $BOT > token")));
        let token = read("token");
        Example::find(page, writes).check(|script| run(&format!("BOT={token}{} || true", script.trim())));
        let set = |key: &str| format!("rumormill set {key} 1 --token {} 2>&1 || echo refused", token.trim());
        assert_eq!(run(&set("web/a")), "web/a = 1\n");
        assert!(run(&set("other")).ends_with("refused\n"));
        assert!(run(request).contains("web/a"));

        write("xdg-open", "#!/bin/sh\necho \"$1\" > opened\n");
        run(&format!("chmod +x xdg-open; PATH=$PWD:$PATH; {}", tokens.replace("TOKEN", token.trim())));
        assert!(run(&set("web/a")).ends_with("refused\n"));
    });
}

pub(crate) fn consul_export_is_imported() {
    in_namespace("examples::consul_export_is_imported", || {
        let _node = start_node("rumormill run");
        // The tests of Consul's clients run this page with a real export.
        write("export.json", r#"[{"key": "app/color", "flags": 0, "value": "Ymx1ZQ=="}]"#);
        Example::find(include_str!("../../../../docs/discover/moving-from-consul.md"), "restore kv.json")
            .check(|script| run(&script.replace("consul kv export", "cat export.json")));
    });
}

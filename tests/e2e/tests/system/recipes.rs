//! The recipes in `docs/reference/recipes.md` that use nginx or OpenSSL.

use crate::fixture::{Fixture, recipe};
use crate::{free_ports, until};
use std::io::{Write, read_to_string};
use std::net::TcpStream;

pub(crate) fn nginx_recipe_tracks_healthy_instances() {
    let [service, script] = recipe("An nginx");
    let proxy = Fixture::new("proxy", "");
    let front = free_ports(1);
    proxy.run("rumormill service add shop # without a port");
    let _nginx = proxy.spawn(&script.replace("127.0.0.1:8000", &front));
    let answers = |status: &str| {
        until(&format!("nginx to answer {status}"), || {
            let mut stream = TcpStream::connect(&front).ok()?;
            stream.write_all(b"GET /healthz HTTP/1.0\r\n\r\n").ok()?;
            read_to_string(stream).ok()?.starts_with(&format!("HTTP/1.1 {status}")).then_some(())
        });
    };
    answers("502");
    // Use nodes as the backend instances, since any HTTP server will do.
    let [(shop, _beside), (_other, other_node)] = [1, 2].map(|at| {
        let shop = Fixture::new(&format!("shop-{at}"), "");
        let port = shop.node.url.rsplit(':').next().expect("a port");
        let beside = proxy.peer(&format!("beside-{at}"), &service.replace("8080", port));
        proxy.wait_for_text("nginx.conf", shop.node.listen());
        (shop, beside)
    });
    answers("200");
    let address = shop.node.listen().to_owned();
    drop(shop);
    until("the instance to leave the list", || (!proxy.read("nginx.conf").contains(&address)).then_some(()));
    answers("200");
    drop(other_node);
    answers("502");
    proxy.run("rumormill service add shop --address ::1 --port 81 --health down");
    proxy.wait_for_text("nginx.conf", "server [::1]:81;");
}

pub(crate) fn certificate_recipe_installs_only_valid_pairs() {
    let [everywhere, renewal] = recipe("A certificate");
    let here = Fixture::new("certificate-1", "");
    let there = here.peer("certificate-2", "");
    let _render = here.spawn(everywhere);
    there.run(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=shop -keyout privkey.pem -out fullchain.pem",
    );
    there.run(renewal);
    here.wait_for_text("out", "reload");
    there.run("rumormill set certs/shop nonsense");
    here.wait_for_text("log", "the check failed");
    there.run("openssl genpkey -algorithm ed25519 -out other.pem");
    // Give each attempt its own directory and log, so that an earlier rejection cannot satisfy the assertion.
    for (folder, files) in [("no-key", "fullchain.pem"), ("wrong-key", "fullchain.pem other.pem")] {
        there.run(&format!("mkdir {folder}; cat {files} | rumormill set certs/shop -"));
        let _render = there.spawn(&format!("cd {folder}; exec 2>log\n{everywhere}"));
        there.wait_for_text(&format!("{folder}/log"), "the check failed");
    }
    assert_eq!(here.read("shop.pem"), there.run("cat fullchain.pem privkey.pem"));
    assert!(here.run("ls -l shop.pem").starts_with("-rw-------"));
}

//! `rumormill dashboard` with an address other than loopback, in a private network.

use crate::examples::{read, spawn};
use crate::machines::{in_namespace, run};
use crate::until;

pub(crate) fn link_to_a_refused_address_comes_with_its_tunnel() {
    in_namespace("remote_dashboard::link_to_a_refused_address_comes_with_its_tunnel", || {
        run("ip link set lo up; ip address add 192.0.2.1/32 dev lo; rumormill keygen --key-file key");
        let _refusing = spawn("exec rumormill run --key-file key --listen 192.0.2.1:7700");
        let _allowing = spawn("exec rumormill run --key-file key --listen 192.0.2.1:7701 --hosts 192.0.2.1");
        let link_to = |port: u16| {
            let command =
                format!("rumormill dashboard --key-file key --url http://192.0.2.1:{port} 2> advice || true");
            until("a link", || Some(run(&command)).filter(|link| !link.is_empty()))
        };
        assert!(link_to(7701).starts_with("http://192.0.2.1:7701/#code="));
        assert_eq!(read("advice"), "");

        assert!(link_to(7700).starts_with("http://127.0.0.1:17700/#code="));
        let advice = read("advice");
        let forwarding = advice.split('\'').nth(1).expect("the advice has the argument of ssh -L");
        assert_eq!(forwarding, "127.0.0.1:17700:192.0.2.1:7700");
        // This option of curl has the syntax and the effect of the tunnel.
        run(&format!("curl --fail --connect-to {forwarding} http://127.0.0.1:17700/"));
        let page = run("curl -H 'accept: text/html' http://192.0.2.1:7700/");
        assert!(page.contains(forwarding), "{page}");
    });
}

//! Runs each recipe of the manual with its real program on three servers.

use super::fleet::{wait_for_report, wait_for_response};
use super::guide::{block, create_tokens, start_node, with_tokens};
use crate::fixture::Fixture;
use crate::network::{Machine, Network};
use crate::{text, until};

const BACKEND: &str = include_str!("backend.py");

/// The ports of the backends that respond with `one`, with `two` and with an error.
const ONE: u16 = 9001;
const TWO: u16 = 9002;
const SICK: u16 = 9003;

struct Recipe {
    name: &'static str,
    /// Starts `sync`, and waits for the files.
    consumer: String,
    service: String,
    /// Writes the directory `shop`, for a service that forwards requests to the backend on this port.
    write_files: fn(&Machine, u16),
    /// Changes the directory so that the service refuses to load it.
    spoil_files: fn(&Machine),
    /// The explanation that `apply` must give for those files.
    refusal: &'static str,
}

pub(crate) fn nginx_serves_only_bundles_that_it_has_loaded() {
    let (consumer, service) = block("On each server").split_once("\nnginx ").expect("the guide starts nginx");
    check_recipe(&Recipe {
        name: "nginx",
        consumer: consumer.to_owned(),
        service: format!("exec nginx {}", service.trim_end_matches([' ', '&', '\n'])),
        write_files: |operator, port| {
            let (_, rest) = block("In a git repository").split_once("<<'END'\n").expect("a configuration");
            operator.write("shop/nginx.conf", rest.split_once("END\n").expect("its end").0);
            write_nginx_routes(operator, port);
        },
        spoil_files: listen_on_a_used_port,
        refusal: "nginx has kept its old configuration",
    });
}

pub(crate) fn bind_mount_serves_only_bundles_that_it_has_loaded() {
    check_recipe(&Recipe {
        name: "mount",
        consumer: block("On each host").to_owned(),
        service: block("Start nginx with the mount").to_owned(),
        write_files: |operator, port| {
            operator.write("shop/nginx.conf.j2", block("shop/nginx.conf.j2"));
            write_nginx_routes(operator, port);
        },
        spoil_files: listen_on_a_used_port,
        refusal: "the service has not loaded revision refused",
    });
}

pub(crate) fn traefik_serves_only_bundles_that_it_has_loaded() {
    check_recipe(&Recipe {
        name: "traefik",
        consumer: block("On each Traefik server").to_owned(),
        service: block("Start Traefik").to_owned(),
        write_files: |operator, port| {
            let routes = block("shop/routes.yaml.j2").replace(&ONE.to_string(), &port.to_string());
            operator.write("shop/routes.yaml.j2", &routes);
        },
        spoil_files: |operator| operator.write("shop/typo.yaml", "http: {router: {}}"),
        refusal: "the service has not loaded revision refused",
    });
}

pub(crate) fn reload_revives_nginx_after_a_fatal_configuration() {
    let fixture = Fixture::new("reload-nginx", "");
    fixture.write("reload", include_str!("../../../../../deploy/reload-nginx"));
    let reload = "sh reload nginx.pid";
    let configure =
        |text: &str| fixture.write("nginx.conf", &format!("{text} error_log stderr notice; events {{}}"));
    fixture.fails(reload, 1, "nginx is not running");
    configure("pid nginx.pid;");
    let _nginx = fixture.spawn("exec nginx -p . -c nginx.conf -g 'daemon off;'");
    fixture.wait_for_text("log", "start worker process ");

    configure("pid nginx.pid; working_directory absent;");
    fixture.run("kill -HUP $(cat nginx.pid)");
    until("the workers to exit", || {
        fixture.run("pgrep -P $(cat nginx.pid) || true").is_empty().then_some(())
    });
    configure("pid nginx.pid;");
    fixture.run(reload);

    configure("pid other.pid;");
    fixture.fails(reload, 1, "nginx has removed nginx.pid");
    configure("pid nginx.pid;");
    fixture.run(reload);
    fixture.holds("other.pid", "");
}

fn write_nginx_routes(operator: &Machine, port: u16) {
    let routes = format!("location / {{ proxy_pass http://127.0.0.1:{port}; proxy_read_timeout 10m; }}\n");
    operator.write("shop/routes.conf", &routes);
}

/// `nginx -t` accepts this, but the reload fails.
fn listen_on_a_used_port(operator: &Machine) {
    let routes = operator.read("shop/routes.conf");
    operator.write("shop/routes.conf", &format!("{routes}listen 127.0.0.1:{SICK};\n"));
}

fn check_recipe(recipe: &Recipe) {
    let network = Network::new(&format!("recipe-{}", recipe.name));
    let operator = network.add_machine(9);
    let _seed = operator.start_seed();
    create_tokens(&operator);
    // The directory is the root of a repository, so that this project's ignore rules do not apply.
    operator.run("mkdir shop .git");
    (recipe.write_files)(&operator, ONE);
    apply(&operator, "one --create", 0);

    let servers = [1, 2, 3].map(|number| network.add_machine(number));
    let _processes = servers.each_ref().map(|server| {
        server.write("backend.py", BACKEND);
        let consumer = server.spawn(&with_tokens(&format!("{}\necho yes > installed", recipe.consumer)));
        [start_node(server), server.spawn("exec python3 backend.py"), consumer]
    });
    let mut services = servers.each_ref().map(|server| {
        server.wait_for("cat installed", "yes");
        Some(server.spawn(&recipe.service))
    });
    let wait_until_all_serve = |revision| {
        for server in &servers {
            wait_for_report(&operator, server, |report| {
                report.is_confirmed && report.revision.as_deref() == Some(revision)
            });
            wait_for_response(server, revision);
        }
    };
    wait_until_all_serve("one");

    let _slow_requests = servers.each_ref().map(|server| {
        let request =
            server.spawn("curl -sS --noproxy '*' -w ' %{http_code}' http://127.0.0.1:8080/slow > slow");
        server.wait_for("cat started", "yes");
        request
    });
    (recipe.write_files)(&operator, TWO);
    apply(&operator, "two --wait 3", 0);
    wait_until_all_serve("two");
    for server in &servers {
        server.write("finish", "");
        until("the slow response", || (server.read("slow") == "one 200").then_some(()));
    }

    (recipe.write_files)(&operator, SICK);
    let error = apply(&operator, "sick", 1);
    assert!(error.contains("the health check failed on web01"), "{error}");
    wait_until_all_serve("two");

    (recipe.write_files)(&operator, ONE);
    (recipe.spoil_files)(&operator);
    let error = apply(&operator, "refused", 1);
    assert!(error.contains(recipe.refusal), "{error}");
    wait_until_all_serve("two");

    for (server, service) in servers.iter().zip(&mut services) {
        *service = None;
        server.wait_for("curl -s --noproxy '*' http://127.0.0.1:8080/", "exit status: 7");
        *service = Some(server.spawn(&recipe.service));
    }
    wait_until_all_serve("two");
}

/// Deploys the directory, asserts the exit code, and returns the messages. `arguments` starts with the revision.
#[track_caller]
fn apply(operator: &Machine, arguments: &str, code: i32) -> String {
    let output = operator.output(&with_tokens(&format!(
        "RUMORMILL_TOKEN=$DEPLOY_TOKEN rumormill deploy apply shop/conf shop --service shop --soak 1s --yes --revision {arguments}"
    )));
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    text(&output.stderr)
}

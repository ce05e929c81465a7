//! Services that hold the old directory of `sync`, and keep running without its files.

use crate::fixture::Fixture;
use crate::until;

const SERVICE: &str =
    "services: [{name: shop, check: {command: ['true'], interval_ms: 200, timeout_ms: 20000}}]";

const APPLY: &str = "rumormill deploy apply shop/conf src --service shop --create --soak 1ms --yes";

const CONTAINER: &str = "mkdir -p volume
    exec unshare --map-root-user --mount sh -ec 'mount --bind live volume; echo yes > started; exec sleep 600'";

pub(crate) fn mount_of_the_old_directory_is_a_failure() {
    let fixture = Fixture::new("sync-mounts", SERVICE);
    let wait_for_status = |part: &str| {
        until(part, || fixture.run("rumormill deploy status").contains(part).then_some(()));
    };
    let start_container = || {
        fixture.write("started", "");
        let container = fixture.spawn(CONTAINER);
        fixture.holds("started", "yes\n");
        container
    };
    let sync = fixture.spawn("exec rumormill sync shop/conf live --service shop");
    fixture.run(&format!("mkdir .git src; echo one > src/conf; {APPLY} --wait 1"));
    let container = start_container();
    fixture.fails(&format!("echo two > src/conf; {APPLY}"), 1, "a container or another mount still shows");

    fixture.run(&format!("{APPLY} --force"));
    wait_for_status("--keep-directory");
    drop(container);
    wait_for_status("1 of 1 machine confirmed");

    sync.stop();
    let _sync = fixture.spawn("exec rumormill sync shop/conf live --service shop --keep-directory");
    fixture.holds("live/..data/conf", "two\n");
    let _container = start_container();
    wait_for_status("1 of 1 machine confirmed");
    fixture.run(&format!("echo three > src/conf; {APPLY} --wait 1"));

    fixture.run("rm -r live");
    wait_for_status("restart the service");
}

pub(crate) fn server_in_the_old_directory_is_a_failure_but_a_shell_is_not() {
    let fixture = Fixture::new("sync-working-directory", SERVICE);
    let _sync = fixture.spawn("exec rumormill sync shop/conf live --service shop");
    fixture.run(&format!("mkdir .git src; echo one > src/conf; {APPLY} --wait 1"));
    let _shell = fixture.spawn("cd live; sleep 600");
    let server = fixture.spawn("cd live; exec python3 -u -m http.server --bind 127.0.0.1 0");
    fixture.wait_for_text("out", "Serving HTTP");
    let cause = format!("the working directory of process {}", server.0.id());
    fixture.fails(&format!("echo two > src/conf; {APPLY}"), 1, &cause);

    drop(server);
    until("the restore", || {
        fixture.run("rumormill deploy status").contains("1 of 1 machine confirmed").then_some(())
    });
    fixture.run(APPLY);
}

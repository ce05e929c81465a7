//! Consumers of rollouts whose disk is full.

use crate::fixture::Fixture;
use crate::until;

const START: &str = "rumormill rollout start mode new --service shop --unchecked --soak 10m";

pub(crate) fn restore_works_on_a_disk_without_free_inodes() {
    for consumer in ["render template disk/file", "watch mode --state disk/file"] {
        let fixture = Fixture::new("consumer-inodes", "services: [{name: shop}]");
        fixture.write("template", "{{ key('mode') }}");
        fixture.write("apply", "echo ${RUMORMILL_VALUE-$(cat disk/file)} >> runs");
        fixture.run("mkdir disk; rumormill set mode old");
        let consumer = fixture.spawn(&format!(
            "exec unshare --map-root-user --mount sh -ec 'mount -t tmpfs -o nr_inodes=16 none disk; \
             exec rumormill {consumer} --staged shop --exec sh apply'"
        ));
        let dry_run = format!("{START} --dry-run >/dev/null || echo refused");
        until("the consumer to register", || fixture.run(&dry_run).is_empty().then_some(()));
        fixture.run(&format!("{START} --yes --detach"));
        fixture.holds("runs", "old\nnew\n");

        let disk = format!("/proc/{}/cwd/disk", consumer.0.id());
        until("the command to finish", || {
            (!fixture.run(&format!("ls -a {disk}")).contains(".running")).then_some(())
        });
        fixture.fails(&format!("cd {disk}; LC_ALL=C touch $(seq 16)"), 1, "No space left");
        fixture.run("rumormill rollout abort mode");
        fixture.holds("runs", "old\nnew\nold\n");
        consumer.stop();
    }
}

//! `sync` on a disk that has neither blocks nor inodes left.

use crate::fixture::Fixture;
use crate::{LIMIT, until, until_within};

const SERVICE: &str =
    "services: [{name: shop, check: {command: [test, '!', -e, sick], interval_ms: 200, timeout_ms: 20000}}]";

const APPLY: &str = "rumormill deploy apply shop/conf src --service shop --create --soak 1ms --yes";

pub(crate) fn restore_and_rollback_need_no_space() {
    for layout in ["", "--keep-directory"] {
        let fixture = Fixture::new(&format!("sync-full-disk{layout}"), SERVICE);
        let sync = fixture.spawn(&format!(
            "mkdir disk; exec unshare --map-root-user --mount sh -ec 'mount -t tmpfs -o size=1m,nr_inodes=100 none disk; \
             exec rumormill sync shop/conf disk/live --service shop {layout} --exec sh -c \"cat disk/live/*/conf > loaded\"'"
        ));
        let disk = format!("/proc/{}/cwd/disk", sync.0.id());
        let fill_disk = || {
            fixture.fails(&format!("cd {disk}; LC_ALL=C cat /dev/zero > filler"), 1, "No space left");
            fixture.fails(&format!("cd {disk}; LC_ALL=C touch $(seq -f filler%g 100)"), 1, "No space left");
        };
        let wait_for_retirement = || {
            let script = format!("cat {disk}/.live.sync/*/retired/one/conf 2>/dev/null || true");
            until_within(2 * LIMIT, "the old files to move", || {
                (fixture.run(&script) == "one\n").then_some(())
            });
        };
        let write_files = |name: &str| {
            fixture.run(&format!("rm -rf src; mkdir -p .git src/{name}; echo {name} > src/{name}/conf"))
        };
        write_files("one");
        fixture.run(&format!("{APPLY} --wait 1"));

        write_files("two");
        let _apply = fixture.spawn(APPLY);
        wait_for_retirement();
        fill_disk();
        fixture.write("sick", "");
        fixture.holds("loaded", "one\n");

        fixture.run(&format!("rm sick {disk}/filler*"));
        write_files("three");
        fixture.run(&format!("{APPLY} --force --wait 1"));
        wait_for_retirement();
        until("the unused release to go", || {
            (fixture.run(&format!("ls -d {disk}/.live.sync/*/ | wc -l")).trim() == "2").then_some(())
        });
        fill_disk();
        fixture.run("rumormill rollback shop/conf");
        fixture.holds("loaded", "one\n");
        // A restart would otherwise return to the withdrawn files.
        until("the journal to be saved", || {
            let journal = fixture.run(&format!("cat {disk}/.live.sync/journal.json"));
            journal.contains(r#""good_release":1,"#).then_some(())
        });
    }
}

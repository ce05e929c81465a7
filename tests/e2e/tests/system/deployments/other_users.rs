//! A service that adds files which `sync` can neither read nor remove.

use crate::fixture::Fixture;
use crate::until;

const SERVICE: &str =
    "services: [{name: shop, check: {command: ['true'], interval_ms: 200, timeout_ms: 20000}}]";

const APPLY: &str = "rumormill deploy apply shop/conf src --service shop --create --soak 1ms --yes --wait 1";

pub(crate) fn directory_of_another_user_blocks_no_deployment() {
    for layout in ["", "--keep-directory"] {
        let fixture = Fixture::new(&format!("sync-other-user{layout}"), SERVICE);
        // Without its capabilities, root has only the permissions of an owner.
        let _sync = fixture.spawn(&format!(
            "exec setpriv --bounding-set -all --inh-caps -all rumormill sync shop/conf live --service shop --check true {layout}"
        ));
        fixture.run(&format!("mkdir -p .git src/lib; echo one > src/lib/conf; {APPLY}"));
        fixture.run(
            "for path in live/cache live/lib/cache; do install -d -m 700 -o 1 $path; touch $path/a; done",
        );
        fixture.run(&format!("echo two > src/lib/conf; {APPLY}"));
        fixture.run("rumormill deploy rollback shop/conf --yes");
        fixture.holds("live/lib/conf", "one\n");
        fixture.run("test -e live/lib/cache/a");

        fixture.run(&format!("for text in three four; do echo $text > src/lib/conf; {APPLY} --force; done"));
        until("the removal of all other files of the first release", || {
            (fixture.run("find .live.sync/1 -type f ! -name a || true").is_empty()).then_some(())
        });
        fixture.holds(".live.sync/3/retired/lib/conf", "three\n");
    }
}

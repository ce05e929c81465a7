use super::{APPLY, SERVICE, SYNC, deploy, machine, start_sync, wait_for};
use crate::commands::fixture::Fixture;
use crate::commands::until;
use data_encoding::BASE64;
use rumormill_agent::fleet::ChunkHash;
use rumormill_core::rng::Rng;
use rumormill_node::archive::hash_chunk;
use rumormill_testkit::testing::terminate;
use serde_json::{Value, json};
use std::fs;

const DIFF: &str = "rumormill deploy diff shop/conf src";

/// Writes files that cannot be compressed into 40 directories below `src`.
pub(super) fn write_random_files(fixture: &Fixture, count: usize, total_bytes: usize, seed: u64) {
    let mut rng = Rng::new(seed);
    for number in 0..count {
        let directory = fixture.folder.join(format!("src/{}", number % 40));
        fs::create_dir_all(&directory).expect("a directory");
        let size = total_bytes / count + usize::from(number < total_bytes % count);
        let bytes: Vec<u8> = (0..size).map(|_| rng.below(256) as u8).collect();
        fs::write(directory.join(number.to_string()), bytes).expect("a file");
    }
}

fn large_machine(name: &str) -> Fixture {
    let fixture = machine(&format!("large-{name}"));
    write_random_files(&fixture, 40, 400_000, 1);
    fixture
}

#[track_caller]
fn preview(fixture: &Fixture, flags: &str) -> Value {
    serde_json::from_str(&fixture.run(&format!("{APPLY} --dry-run --json {flags}"))).expect("JSON")
}

fn store_bytes(fixture: &Fixture) -> u64 {
    fixture.node.request(&["status"])["store"]["bytes"].as_u64().expect("a number")
}

fn manifest_of(fixture: &Fixture) -> String {
    let bundle: Value = serde_json::from_str(&fixture.run("rumormill get shop/conf")).expect("JSON");
    assert_eq!(bundle["bundle"], 3);
    bundle["archive"].as_str().expect("a hash").to_owned()
}

/// Sends a request with a token, and returns the status and the body of the response.
fn request(fixture: &Fixture, token: &str, path: &str, body: Option<Value>) -> (u16, Vec<u8>) {
    let client = rumormill_node::client::Client::new(&fixture.node.url).expect("a URL");
    let client = client.with_token(token).expect("a token");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let result = runtime.block_on(async {
        let Some(body) = body else {
            return Ok(client.get_up_to(path, usize::MAX).await?.expect("a body").into());
        };
        let response: Value = client.send(hyper::Method::POST, path, Some(&body)).await?;
        Ok::<_, rumormill_node::client::ClientError>(response.to_string().into_bytes())
    });
    match result {
        Ok(body) => (200, body),
        Err(error) => (error.status().expect("a response").as_u16(), error.to_string().into_bytes()),
    }
}

fn token(fixture: &Fixture, flags: &str) -> String {
    fixture.run(&format!("rumormill token {flags}")).trim().to_owned()
}

/// Returns a body for `POST chunks/{key}`.
fn upload_of(manifest: ChunkHash, chunks: &[&[u8]]) -> Option<Value> {
    let chunks: Vec<_> = chunks.iter().map(|chunk| BASE64.encode(chunk)).collect();
    Some(json!({ "manifest": manifest.to_string(), "chunks": chunks }))
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "second tier"]
fn directory_at_both_limits_arrives_exactly_in_bounded_memory() {
    use rumormill_testkit::usage::memory_bytes;
    use std::thread::sleep;
    use std::time::Duration;

    let fixture = machine("large-limits");
    let write_files = |seed| write_random_files(&fixture, 3_999, (16 << 20) - "one\n".len(), seed);
    write_files(1);
    let sync = fixture.spawn(SYNC);
    let deploy = || fixture.run(&format!("{APPLY} --wait 1 --timeout 5m"));
    deploy();
    assert_eq!(fixture.run("diff -r src live/"), "");
    let first = manifest_of(&fixture);
    write_files(2);
    deploy();
    assert_eq!(fixture.run("diff -r src live/"), "");
    let pid = sync.0.0.id();
    let peak =
        memory_bytes(pid, "VmHWM:").expect("a process") - memory_bytes(pid, "RssFile:").expect("a process");
    println!("measured: sync needs {peak} bytes, without its program");
    assert!(peak < 80_000_000, "{peak} bytes");

    let body = json!({ "archive": manifest_of(&fixture), "base": first });
    let (status, diff) =
        request(&fixture, &token(&fixture, "--role write --rollback"), "diffs/shop/conf", Some(body));
    assert_eq!(status, 200);
    let diff: Value = serde_json::from_slice(&diff).expect("JSON");
    assert_eq!(diff["files"].as_array().expect("a list").len(), 3_999);
    assert!(diff["files"][3_998]["diff"].as_str().expect("text").contains("too large to show"));

    // Inspections are 5 s apart.
    let read_bytes = || -> u64 {
        let counters = fs::read_to_string(format!("/proc/{pid}/io")).expect("a process");
        counters.split_whitespace().nth(1).and_then(|rchar| rchar.parse().ok()).expect("a number")
    };
    super::until_within(Duration::from_secs(120), "two inspections that read no files", || {
        let before = read_bytes();
        sleep(Duration::from_secs(11));
        (read_bytes() - before < 100_000).then_some(())
    });
    fixture.run("cp -p live/0/0 old; cat live/1/1 > live/0/0; touch -r old live/0/0");
    wait_for(&fixture, "state", "modified");

    fixture.run("echo >> src/conf");
    fixture.fails(
        APPLY,
        2,
        "16777217 bytes before compression, but the limit is 16777216; the largest are \"0/",
    );
    fixture.run("touch src/empty");
    fixture.fails(DIFF, 2, "at most 4000 files; 100 of 4001 are in");
}

#[test]
fn bundle_keeps_its_format_until_it_exceeds_a_limit_of_0_4_0() {
    let fixture = machine("large-formats");
    let format_after = |script: &str| {
        fixture.run(&format!("rm -r src; mkdir src; cd src; {script}; cd ..; {APPLY} --force"));
        serde_json::from_str::<Value>(&fixture.run("rumormill get shop/conf")).expect("JSON")["bundle"].take()
    };
    assert_eq!(format_after("head -c 2097152 /dev/zero > a"), 1);
    assert_eq!(format_after("head -c 2097153 /dev/zero > a"), 3);
    assert_eq!(format_after("seq 1000 | xargs touch"), 1);
    assert_eq!(format_after("seq 1001 | xargs touch"), 3);
    assert_eq!(format_after("head -c 44000 /dev/urandom > a"), 3);
}

#[test]
fn diff_and_preview_show_only_the_change() {
    let fixture = large_machine("diff");
    fixture.write("src/secret", "first secret");
    let flags = "--private secret";
    assert!(preview(&fixture, flags)["transfer_bytes"].as_u64() > Some(400_000));
    assert!(store_bytes(&fixture) < 10_000, "a dry run has uploaded chunks");
    fixture.run(&format!("{APPLY} {flags}"));
    let unchanged = preview(&fixture, flags);
    assert_eq!(unchanged["action"], "unchanged");
    assert_eq!(unchanged["transfer_bytes"], 0);

    fixture.run("echo two > src/conf; echo second secret > src/secret");
    let reader = token(&fixture, "--role read --prefix shop/");
    let diff = fixture.run(&format!("{DIFF} {flags} --token {reader} || test $? = 4"));
    assert!(diff.contains("-one\n+two\n"), "{diff}");
    assert!(diff.ends_with("Private files a/secret and b/secret differ\n"), "{diff}");
    let changed = preview(&fixture, &format!("{flags} --force"));
    assert_eq!(changed["files"], json!(["conf", "secret"]));
    assert!(changed["transfer_bytes"].as_u64() < Some(45_000), "{changed}");
    fixture.fails(&format!("{APPLY} --force"), 2, "would no longer be private: \"secret\"");
    let text = fixture.run(&format!("{APPLY} --force --public secret --dry-run 2>&1"));
    assert!(text.contains("every member receives "), "{text}");
}

#[test]
#[ignore = "second tier"]
fn only_three_revisions_keep_their_chunks() {
    let fixture = machine("large-retention");
    let _sync = start_sync(&fixture, "");
    for number in 1..=100 {
        write_random_files(&fixture, 2, 50_000, number);
        if number <= 97 {
            fixture.run(&format!("{APPLY} --force --revision r{number}"));
        } else {
            deploy(&fixture, &format!("--revision r{number}"));
        }
    }
    let is_restorable = || {
        let list = fixture.node.request(&["deploy", "history", "shop/conf", "--limit", "5"]);
        let revisions = list["revisions"].as_array().expect("a list");
        revisions.iter().map(|revision| revision["is_restorable"] == true).collect::<Vec<_>>()
    };
    assert_eq!(is_restorable(), [true, true, true, false, false]);
    until("the surveys to expire", || (store_bytes(&fixture) < 4 * 50_000).then_some(()));
    fixture.fails("rumormill deploy rollback shop/conf --to r97 --yes", 1, "deploy its files again");
    fixture.fails("rumormill deploy rollback shop/conf --to r96 --yes", 1, "revision r96 of 'shop/conf'");

    let preview = fixture.run("rumormill deploy rollback shop/conf --to r98 --yes 2>&1");
    assert!(preview.contains("changed  0/0"), "{preview}");
    write_random_files(&fixture, 2, 50_000, 98);
    wait_for(&fixture, "revision", "r98");
    assert_eq!(fixture.run("diff -r src live/"), "");
    let notes = fixture.run("rumormill history shop/conf --purge --yes 2>&1");
    assert!(notes.contains("a later rollback cannot return"), "{notes}");
    assert!(store_bytes(&fixture) < 2 * 50_000);
}

#[test]
fn machine_renders_templates_after_the_cluster_has_removed_the_chunks() {
    let fixture = large_machine("templates");
    fixture.write("src/color.j2", "{{ key('color') }}");
    fixture.run("rumormill set color red");
    start_sync(&fixture, "--check 'test ! -e {}/bad'").stop();
    fixture.run(&format!("touch src/bad; {APPLY} --no-canaries; rumormill history shop/conf --purge --yes"));

    let _sync = fixture.spawn(&format!("{SYNC} --check 'test ! -e {{}}/bad'"));
    wait_for(&fixture, "state", "rejected");
    fixture.run("rumormill set color blue");
    fixture.holds("live/color", "blue");
    assert_eq!(fixture.run("stat -c %a .live.sync/*/source.tar.gz | sort -u"), "600\n");
    fixture.run("rumormill sync shop/conf image --once; diff -r src/0 image/0");
}

#[test]
fn member_without_space_refuses_the_deployment_unless_overridden() {
    let fixture = large_machine("capacity");
    let mut small = fixture.peer("bundle-large-small", "store_bytes_max: 300000");
    small.node.wait_until_ready().expect("a running node");
    fixture.fails(APPLY, 1, "would fill the store of bundle-large-small");
    assert!(store_bytes(&fixture) < 10_000);
    fixture.run(&format!("{APPLY} --ignore-capacity"));
    until("the chunks to arrive", || (store_bytes(&small) > 400_000).then_some(()));
}

#[test]
fn upload_continues_after_an_interruption() {
    let mut fixture = Fixture::new("bundle-large-resume", "store_bytes_max: 250000\ndata_dir: data");
    fixture.run("mkdir .git");
    write_random_files(&fixture, 40, 400_000, 1);
    fixture.fails(&format!("{APPLY} --ignore-capacity"), 1, "repeating the command continues the upload");
    fixture.fails("rumormill get shop/conf", 3, "");
    terminate(&fixture.node.running.0);
    fixture.node.running.0.wait().expect("a process");
    fixture.write("node.yaml", &format!("{SERVICE}\ndata_dir: data"));
    fixture.restart_node();
    let remaining = preview(&fixture, "")["transfer_bytes"].as_u64().expect("a number");
    assert!((100_000..400_000).contains(&remaining), "{remaining}");
    let _sync = start_sync(&fixture, "");
    assert_eq!(fixture.run("diff -r src live/"), "");
}

#[test]
fn scopes_and_revocation_cover_chunks() {
    let fixture = large_machine("tokens");
    fixture.run(APPLY);
    let manifest = manifest_of(&fixture);
    let read =
        |token: &str, key: &str| request(&fixture, token, &format!("chunks/{key}?hash={manifest}"), None).0;
    let reader = token(&fixture, "--role read --prefix shop/");
    let outsider = token(&fixture, "--role write --prefix web/");
    assert_eq!(read(&reader, "shop/conf"), 200);
    assert_eq!(read(&outsider, "shop/conf"), 403);
    assert_eq!(read(&outsider, "web/conf"), 404);
    let diff = Some(json!({ "archive": manifest }));
    assert_eq!(request(&fixture, &outsider, "diffs/web/conf", diff).0, 409);
    let register = format!("keys/rumormill:rollout:chunk:shop/conf:{manifest}");
    assert_eq!(request(&fixture, &outsider, &register, None).0, 403);
    assert_eq!(fixture.run("rumormill keys | grep -c chunk || true"), "0\n");

    let empty = hash_chunk([].as_slice()).hash;
    assert_eq!(request(&fixture, &reader, "chunks/shop/conf", upload_of(empty, &[b""])).0, 403);
    assert_eq!(request(&fixture, &outsider, "chunks/shop/conf", upload_of(empty, &[b""])).0, 403);
    fixture.run(&format!("rumormill revoke -- {reader}"));
    assert_eq!(read(&reader, "shop/conf"), 401);
}

#[test]
fn chunks_that_are_not_in_use_need_the_permission_of_the_history() {
    let fixture = machine("large-earlier");
    write_random_files(&fixture, 2, 50_000, 1);
    fixture.run(APPLY);
    let earlier = manifest_of(&fixture);
    fixture.run(&format!("echo two > src/conf; {APPLY} --force"));
    let current = manifest_of(&fixture);
    let statuses = |flags: &str, manifest: &str| {
        let token = token(&fixture, flags);
        let requests = [
            (format!("chunks/shop/conf?hash={manifest}"), None),
            (format!("keys/rumormill:rollout:chunk:shop/conf:{manifest}"), None),
            ("diffs/shop/conf".to_owned(), Some(json!({ "archive": manifest, "base": "" }))),
            ("diffs/shop/conf".to_owned(), Some(json!({ "archive": "", "base": manifest }))),
        ];
        requests.map(|(path, body)| request(&fixture, &token, &path, body).0)
    };
    let refused = [404, 404, 409, 409];
    for flags in ["--role read", "--role write"] {
        assert_eq!(statuses(flags, &current), [200; 4], "{flags}");
        assert_eq!(statuses(flags, &earlier), refused, "{flags}");
    }
    for flags in ["--role admin", "--role write --rollback"] {
        assert_eq!(statuses(flags, &earlier), [200; 4], "{flags}");
    }

    // A writer that has the files can compare its upload.
    let admin = token(&fixture, "--role admin");
    let (_, listing) = request(&fixture, &admin, &format!("chunks/shop/conf?hash={earlier}"), None);
    let hash = ChunkHash::parse(&earlier).expect("a hash");
    assert_eq!(request(&fixture, &admin, "chunks/shop/conf", upload_of(hash, &[])).0, 200);
    assert_eq!(statuses("--role write", &earlier), refused);
    assert_eq!(request(&fixture, &admin, "chunks/shop/conf", upload_of(hash, &[&listing])).0, 200);
    assert_eq!(statuses("--role write", &earlier), [404, 404, 200, 200]);
    assert_eq!(statuses("--role read", &earlier), refused);

    fixture.run("rumormill del shop/conf");
    assert_eq!(statuses("--role read", &current), refused);
    let notes = fixture.run("rumormill history shop/conf --purge --yes 2>&1");
    assert!(notes.contains("chunks of earlier bundles"), "{notes}");
    assert_eq!(statuses("--role admin", &current), refused);
}

#[test]
fn invalid_chunks_never_become_a_bundle() {
    let fixture = large_machine("invalid");
    let writer = token(&fixture, "--role write");
    let post = |path: &str, body| request(&fixture, &writer, path, body);
    let listing = hash_chunk(b"not gzip".as_slice()).hash.0;
    let manifest = hash_chunk(listing.as_slice()).hash;
    let deployment = || Some(json!({ "archive": manifest.to_string(), "service": "shop", "create": true }));
    assert_eq!(post("deployments/shop/conf", deployment()).0, 409);
    assert_eq!(post("chunks/shop/conf", upload_of(manifest, &[&listing, b"unlisted"])).0, 400);
    assert_eq!(post("chunks/shop/conf", upload_of(hash_chunk(b"short".as_slice()).hash, &[b"short"])).0, 400);
    assert_eq!(post("chunks/shop/conf", upload_of(manifest, &[&listing])).0, 200);
    assert_eq!(post("deployments/shop/conf", deployment()).0, 409);
    assert_eq!(post("chunks/shop/conf", upload_of(manifest, &[b"not gzip"])).0, 200);
    assert_eq!(post("deployments/shop/conf", deployment()).0, 400);
    fixture.fails("rumormill get shop/conf", 3, "");

    fixture.run(APPLY);
    fixture.fails(
        r#"rumormill set shop/copy --value-json "$(rumormill get shop/conf)""#,
        1,
        "stored in chunks",
    );
    let long_key = "k".repeat(181);
    fixture.fails(&APPLY.replace("shop/conf", &long_key), 2, "at most 180 bytes");
}

#[test]
fn backup_restores_a_large_bundle_only_with_all_chunks() {
    let source = large_machine("backup");
    source.run(&format!("{APPLY}; echo two > src/conf; {APPLY} --force; rumormill set other 1"));
    let scoped = token(&source, "--role read --prefix shop/");
    assert_eq!(
        source.run(&format!("rumormill backup --token {scoped}")),
        source.run("rumormill backup shop/")
    );
    let backup = source.run("rumormill backup");

    let target = machine("large-restore");
    let (all_but_last, _) = backup.trim_end().rsplit_once('\n').expect("several lines");
    target.write("truncated", all_but_last);
    target.fails("rumormill restore truncated", 2, "cut off");
    target.fails(
        "rumormill restore truncated --import --dry-run",
        1,
        "neither the file nor the node has all chunks",
    );
    target.fails("rumormill restore truncated --import", 1, "1 key could not be written");
    target.fails("rumormill get shop/conf", 3, "");
    assert_eq!(target.run("rumormill get other"), "1\n");
    target.write("damaged", &backup.replacen(r#""value":"H4sI"#, r#""value":"H4sJ"#, 1));
    target.fails("rumormill restore damaged", 2, "does not match its hash; nothing was written");

    target.write("complete", &backup);
    target.run("rumormill restore complete --dry-run");
    assert!(store_bytes(&target) < 10_000);
    assert!(target.run("rumormill restore complete").starts_with("1 key written; 1 existing key kept"));
    assert_eq!(target.run("rumormill backup").lines().count(), backup.lines().count());
    target.run("rumormill sync shop/conf live --once");
    assert_eq!(target.run(&format!("diff -r live/ '{}/src'", source.folder.display())), "");
}

#[test]
#[ignore = "second tier"]
fn chunks_of_a_deleted_bundle_last_as_long_as_the_longest_history() {
    let fixture = Fixture::new("bundle-expiry", "history_bytes_max: 0");
    fixture.run("mkdir .git");
    write_random_files(&fixture, 4, 400_000, 1);
    let mut command = rumormill_testkit::testing::rumormill(&[]);
    command.env("RUMORMILL_HISTORY_RETENTION_MS", "30000");
    let peer =
        crate::commands::Process::start_by(command, "peer", "127.0.0.1:0", &["--join", &fixture.node.url]);
    fixture.node.holds("peer", "alive");
    fixture.run(APPLY);
    until("the bundle on the peer", || {
        (peer.request(&["keys"])["keys"][0]["key"] == "shop/conf").then_some(())
    });

    fixture.run("rumormill del shop/conf");
    let deleted_at = std::time::Instant::now();
    crate::commands::until_within(std::time::Duration::from_secs(120), "the release of the chunks", || {
        (store_bytes(&fixture) < 10_000).then_some(())
    });
    assert!(deleted_at.elapsed().as_secs() >= 29, "{:?}", deleted_at.elapsed());
}

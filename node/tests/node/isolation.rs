use crate::support::{node, statuses};
use rumormill_node::ClusterKeyError;
use rumormill_testkit::cluster::{cluster_name, use_new_cluster};
use rumormill_testkit::testing::{Process, fails, until};
use std::fs;
use std::path::Path;

#[test]
fn processes_of_two_tests_reject_each_other() {
    let earlier = Process::start("earlier", "127.0.0.1:0", &["--insecure"]);
    let with_key = Process::start("with-key", "127.0.0.1:0", &[]);
    use_new_cluster();
    let later = Process::start("later", "127.0.0.1:0", &["--insecure", "--join", &earlier.url]);
    until("the rejection", || later.logged("use the same name to join them"));
    for process in [&earlier, &later] {
        let list = process.request(&["members", "--insecure"]);
        assert_eq!(list["members"].as_array().map(Vec::len), Some(1), "{list}");
    }
    fails(&["set", "k", "1", "--url", &with_key.url], 1, &["another cluster name"]);
}

#[tokio::test]
async fn library_nodes_of_two_tests_reject_each_other() {
    let earlier = node("earlier").start().await.expect("the node starts");
    use_new_cluster();
    let later = node("later").join(earlier.url()).start().await.expect("the node starts");
    let result = later.check_cluster_key().await;
    let Err(ClusterKeyError::Rejected { reason, .. }) = result else { panic!("{result:?}") };
    assert!(reason.contains(cluster_name()), "{reason}");
    assert_eq!(statuses(&earlier).await.len(), 1);
    assert_eq!(statuses(&later).await.len(), 1);
}

/// A node from the plain builder would have the default cluster name.
#[test]
fn only_the_harness_creates_builders() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/node");
    let mut paths = vec![tests.clone()];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(
                fs::read_dir(path).expect("a directory").map(|entry| entry.expect("an entry").path()),
            );
        } else if path.extension() == Some("rs".as_ref()) && path != tests.join("support.rs") {
            let source = fs::read_to_string(&path).expect("a source file");
            assert!(
                !source.contains(concat!("Node::", "builder()")),
                "use `plain_node` in {}",
                path.display()
            );
        }
    }
}

//! Generates the fixtures that need a release's libraries. Run it after the scripts, as `README.md` describes.
//!
//! It writes a database with rate counts and a shared value to the subdirectory `library`, saves a replica, and lists the contents of
//! the [`DATABASES`]. It uses the ports 7790 to 7793.

use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use rumormill_core::store::{Limits, Reading};
use rumormill_core::{Generation, NodeId, Writer};
use rumormill_disk::{Disk, LockedDirectory};
use rumormill_node::Node;
use rumormill_replica::{Replica, Text};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const STORE_FILES: [&str; 2] = ["state.redb", "state.wal"];

const WINDOW: Duration = Duration::from_secs(24 * 3_600);

/// The directory, the cluster name and the node name of each listed database.
const DATABASES: [(&str, &str, &str); 5] = [
    ("", "rumormill", "keeper"),
    ("library", "rumormill", "keeper"),
    ("fleet/hub", "rumormill", "keeper"),
    ("fleet/leaf", "(leaf)", "till"),
    ("spare-places", "rumormill", "keeper"),
];

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let release = PathBuf::from(std::env::args_os().nth(1).ok_or("pass the directory of the release")?);
    let work = std::env::temp_dir().join(format!("rumormill-library-{}", std::process::id()));
    let data = work.join("data");
    write_values(&data).await?;
    fs::create_dir_all(release.join("library"))?;
    for name in STORE_FILES {
        compress(&fs::read(data.join(name))?, &release.join(format!("library/{name}.gz")))?;
    }
    fs::write(release.join("replica-snapshot"), save_replica().await?)?;
    for (directory, cluster, node) in DATABASES {
        list_contents(&release.join(directory), cluster, node, &work.join(directory))?;
    }
    Ok(fs::remove_dir_all(work)?)
}

async fn write_values(data: &Path) -> Result<()> {
    let builder = |name: &str, listen: &str| Node::builder().name(name).listen(listen).insecure();
    let keeper = builder("keeper", "127.0.0.1:7790").data_dir(data).start().await?;
    let helper = builder("helper", "127.0.0.1:7791").start().await?;
    // The nodes have not met yet, so the shared value gets two concurrent versions.
    for (node, element, requests) in [(&keeper, 1, 2), (&helper, 2, 3)] {
        node.shared("seen").update(|seen: &mut BTreeSet<u64>| seen.extend([element])).await?;
        let limit = node.rate_limit("api", 10, WINDOW).await?;
        for _ in 0..requests {
            assert!(limit.check("abc").is_allowed());
        }
    }
    helper.merge_with(&keeper.url()).await?;
    for node in ["keeper", "helper"] {
        let segment = format!("rumormill:rate:api:{}:{node}:0", WINDOW.as_millis());
        while keeper.get_as::<Vec<u8>>(&segment).await?.is_none() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
    assert_eq!(keeper.shared::<BTreeSet<u64>>("seen").get().await?, [1, 2].into());
    keeper.shutdown_checked().await?;
    Ok(())
}

/// Returns the snapshot of a replica that has synchronised with the founder of its cluster.
async fn save_replica() -> Result<Vec<u8>> {
    let builder = |name: &str, listen: &str| {
        let builder = Replica::builder("text", |writer| Text::new(writer.node, writer.generation));
        builder.name(name).listen(listen).insecure()
    };
    let helper = builder("helper", "127.0.0.1:7793").start().await?;
    helper.write(|text, now| text.set("größe", now).expect("the text is short")).await?;
    let keeper = builder("keeper", "127.0.0.1:7792").join(helper.url()).start().await?;
    keeper.wait_for(|text| !text.value().is_empty()).await?;
    Ok(keeper.save().await?)
}

/// Writes `contents.txt.gz`: the epoch, the number of tombstones, and each key with its value and expiry time.
fn list_contents(directory: &Path, cluster: &str, node: &str, copy: &Path) -> Result<()> {
    fs::create_dir_all(copy)?;
    for name in STORE_FILES {
        let mut packed = GzDecoder::new(File::open(directory.join(format!("{name}.gz")))?);
        io::copy(&mut packed, &mut File::create(copy.join(name))?)?;
    }
    let writer = Writer { node: NodeId::new(node)?, generation: Generation(1) };
    let store = Disk::open(LockedDirectory::take(copy)?, cluster, writer, Limits::default())?.store;

    let mut contents = Vec::new();
    writeln!(contents, "epoch\t{}", str::from_utf8(store.annotation())?)?;
    writeln!(contents, "tombstones\t{}", store.tombstone_count())?;
    for entry in store.iter() {
        let (value, expires) = match entry.reading {
            Reading::Register { value, expires, .. } => (value.to_raw().to_string(), expires),
            Reading::MultiValue { values } => {
                let values: Vec<_> = values.iter().map(|(value, _)| value.to_json().to_string()).collect();
                (values.join(" or "), None)
            }
            Reading::Counter { sum } => (format!("{sum} in all"), None),
            Reading::Set { elements } => {
                let elements: Vec<_> = elements.iter().map(|element| element.to_json().to_string()).collect();
                (elements.join(" and "), None)
            }
        };
        writeln!(contents, "{}\t{value}\t{:?}", entry.key, expires.map(|at| at.as_micros()))?;
    }
    compress(&contents, &directory.join("contents.txt.gz"))
}

fn compress(bytes: &[u8], path: &Path) -> Result<()> {
    let mut encoder = GzEncoder::new(File::create(path)?, Compression::best());
    encoder.write_all(bytes)?;
    encoder.finish()?;
    Ok(())
}

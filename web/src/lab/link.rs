//! Encodes a simulation run as a link: `#/lab?v=2&run=…&acts=…&t=…`. The cluster settings and the actions are
//! encoded separately, so a truncated link still opens the cluster and reports the missing parts.

use crate::format::{group, seconds};
use crate::packed::{pack, unpack};
use crate::protocol::TimedOperation;
use crate::route;
use crate::setup::Setup;
use crate::viewer::model::view_query::link_value;
use serde::{Deserialize, Serialize};

/// The version of the link format. Increment it when the encoding of [`Recipe`] or `Operation` changes. A
/// test that decodes a hard-coded link fails on such a change.
pub const VERSION: u32 = 2;

/// Maximum practical link length. Mail and chat clients wrap longer links, and servers reject headers above 8
/// kB.
pub const LINK_CHARS_MAX: usize = 8_000;

/// Maximum size of the cluster settings in a link, in bytes before compression. The settings can include a
/// thousand node names.
const RECIPE_BYTES_MAX: usize = 100_000;
/// Maximum size of a simulation's actions in a link, in bytes before compression.
const ACTS_BYTES_MAX: usize = 1_000_000;

/// The latest simulated time that a link can refer to, in microseconds. It is limited because opening a link
/// runs the simulation up to that time.
pub const AT_US_MAX: u64 = 3_600_000_000;

/// The text that marks the start of a simulation link in the comments of a saved scenario file. The link's
/// URL query follows it.
const IN_FILE: &str = "#/lab?";

/// The names of the URL query parameters that encode a shared simulation run.
const NAMES: [&str; 5] = ["v", "run", "acts", "t", "event"];

/// Maximum number of operations in a link, far more than an interactive session produces.
const OPERATIONS_MAX: usize = 10_000;

/// The initial conditions of a simulation run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Recipe {
    /// The cluster settings at the start of the simulation.
    pub setup: Setup,
    /// The name of the preset on which the cluster settings are based, or an empty string.
    pub preset: String,
    /// A description of the real cluster from which the settings were copied, if any.
    #[serde(rename = "model_of")]
    pub model_description: Option<String>,
}

/// The contents of a link: a simulation run and the time at which to open it.
#[derive(Clone, Debug, PartialEq)]
pub struct Shared {
    /// The cluster settings with which the simulation starts.
    pub recipe: Recipe,
    /// The simulation's actions, such as writes and faults, each with its time in microseconds from the
    /// start.
    pub acts: Vec<TimedOperation>,
    /// The simulated time at which the link opens, in microseconds.
    pub at_us: u64,
    /// The number of handled events, if the link opens between two events of that instant.
    pub event: Option<u64>,
}

/// A successfully parsed link.
#[derive(Clone, Debug, PartialEq)]
pub struct Opened {
    pub shared: Shared,
    /// A message for the user that describes the unreadable parts of the link, or an empty string.
    pub damage_note: String,
}

/// Encodes a simulation run as a URL query. If [`read`] could not restore the run completely, returns an
/// error message instead.
pub fn write(shared: &Shared) -> Result<String, String> {
    let Shared { recipe, acts, at_us, event } = shared;
    if *at_us > AT_US_MAX {
        return Err(format!(
            "The run is at {}, but links are limited to {}, because opening one simulates the run up \
             to that time.",
            seconds(*at_us),
            seconds(AT_US_MAX)
        ));
    }
    if acts.len() > OPERATIONS_MAX {
        return Err(format!(
            "The run has {} actions, but links are limited to {}.",
            group(acts.len() as u64),
            group(OPERATIONS_MAX as u64)
        ));
    }
    let run = pack(recipe, RECIPE_BYTES_MAX)
        .ok_or("The setup is too large for a link. Shorten the values in its fields.")?;
    let acts = pack(acts, ACTS_BYTES_MAX).ok_or_else(|| {
        format!("The run's actions exceed the link limit of {} bytes.", group(ACTS_BYTES_MAX as u64))
    })?;
    let event = event.map(|event| format!("&event={event}")).unwrap_or_default();
    Ok(format!("v={VERSION}&run={run}&acts={acts}&t={at_us}{event}"))
}

/// Returns `query` without the parameters that encode a shared simulation run.
pub fn without(query: &str) -> String {
    route::partition(query, &NAMES).1.join("&")
}

/// Returns only those parameters of `query` that encode a shared simulation run.
pub fn run_parameters(query: &str) -> String {
    route::partition(query, &NAMES).0.join("&")
}

/// Returns the query of the link in the leading comments of a scenario saved by the Lab, if any.
pub fn in_file(bytes: &[u8]) -> Option<&str> {
    let comments = bytes.split(|byte| *byte == b'\n').take_while(|line| line.starts_with(b"#"));
    let mut comments = comments.filter_map(|line| std::str::from_utf8(line).ok());
    comments.find_map(|line| line.split_once(IN_FILE).map(|(_, query)| query.trim_end()))
}

/// Decodes the simulation run in a URL query, or returns `None` if the query has none. An error is a message
/// that tells the user the cause and what to do.
pub fn read(query: &str) -> Option<Result<Opened, String>> {
    let value = |name: &str| link_value(query, name);
    let Some(run) = value("run") else {
        let is_rest = !run_parameters(query).is_empty();
        return is_rest.then(|| {
            Err("The link has no setup. Check that you copied the whole link. The current run is unchanged."
                .to_owned())
        });
    };
    let version = value("v").unwrap_or_default();
    if version != VERSION.to_string() {
        let version = if version.is_empty() { "no version" } else { &format!("version {version}") };
        return Some(Err(format!(
            "The link has {version}, but this dashboard reads version {VERSION}. Reload the page, or \
             use the dashboard that created the link. The current run is unchanged."
        )));
    }
    Some(decode(run, value("acts"), value("t"), value("event")))
}

fn decode(run: &str, acts: Option<&str>, at_us: Option<&str>, event: Option<&str>) -> Result<Opened, String> {
    let recipe: Recipe = unpack(run, RECIPE_BYTES_MAX).ok_or(
        "The link's setup is corrupt or truncated. Check that you copied the whole link. The current \
         run is unchanged.",
    )?;
    recipe.setup.scenario().map_err(|errors| {
        let errors: Vec<String> = errors.values().cloned().collect();
        format!("The link's setup is invalid: {} The current run is unchanged.", errors.join(" "))
    })?;
    let mut lost = Vec::new();
    let read: Option<Vec<TimedOperation>> = acts.and_then(|acts| unpack(acts, ACTS_BYTES_MAX));
    let read = read.filter(|acts| acts.len() <= OPERATIONS_MAX);
    if read.is_none() {
        lost.push("The link's actions are corrupt or truncated, so the cluster opens without them.");
    }
    let read_at_us: Option<u64> = at_us.and_then(|text| text.parse().ok());
    if read_at_us.is_none() {
        lost.push("The link has no time, so the run opens at the start.");
    }
    let read_at_us = read_at_us.filter(|at_us| *at_us <= AT_US_MAX);
    if read_at_us.is_none() && lost.is_empty() {
        lost.push("The link's time exceeds the limit of one hour, so the run opens at the start.");
    }
    // If the link's actions could not be decoded, open the simulation at time 0. Without the actions, the
    // state at the link's time would differ from the state that was shared.
    let at_us = if read.is_some() { read_at_us.unwrap_or(0) } else { 0 };
    let event = if lost.is_empty() { event.and_then(|text| text.parse().ok()) } else { None };
    let shared = Shared { recipe, acts: read.unwrap_or_default(), at_us, event };
    Ok(Opened { shared, damage_note: lost.join(" ") })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::model::presets;
    use crate::protocol::Operation;
    use crate::setup::Field;
    use rumormill_core::{Duration, LimiterConfig, Mode, Strategy, Tuning};
    use rumormill_sim::{Latency, Network};

    fn shared() -> Shared {
        let preset = presets::find("partition").expect("the item exists");
        let recipe =
            Recipe { setup: preset.setup.clone(), preset: preset.name.into(), model_description: None };
        // Include actions that set every gossip and network setting, to test that old links keep these values
        // when the defaults change.
        let tuned = vec![TimedOperation::new(
            9_700_000,
            Operation::Tune(recipe.setup.scenario().expect("a valid setup").tuning),
        )];
        let network = vec![TimedOperation::new(9_700_000, Operation::Network(Network::default()))];
        let is_manual = vec![
            TimedOperation::new(9_500_000, Operation::Crash(3)),
            TimedOperation::new(9_600_000, Operation::Cut(vec![3, 7])),
        ];
        let acts = [preset.script.clone(), is_manual, tuned, network].concat();
        Shared { recipe, acts, at_us: 9_700_000, event: None }
    }

    fn written(shared: &Shared) -> String {
        write(shared).expect("within the link limits")
    }

    fn lost(query: &str) -> String {
        match read(query) {
            Some(Ok(opened)) => opened.damage_note,
            other => panic!("{query}: {other:?}"),
        }
    }

    fn refused(query: &str) -> String {
        match read(query) {
            Some(Err(why)) => why,
            other => panic!("{query}: {other:?}"),
        }
    }

    #[test]
    fn link_is_found_only_in_leading_comments() {
        let file = "# A run of the Lab.\n# Drop it: #/lab?v=1&run=x&t=5\r\nnodes: 5\n";
        assert_eq!(in_file(file.as_bytes()), Some("v=1&run=x&t=5"));
        for other in
            ["", "nodes: 5\n# #/lab?v=1", "{\"at\":1,\"node\":\"#/lab?\"}", "# a comment\n", "#\u{fffd}"]
        {
            assert_eq!(in_file(other.as_bytes()), None, "{other}");
        }
        assert_eq!(in_file(b"# \xff\n# #/lab?run=y"), Some("run=y"));
    }

    #[test]
    fn link_round_trips() {
        let query = written(&shared());
        assert!(query.len() < 900, "{} characters", query.len());
        let looked = format!("{query}&view=grid&sel=3");
        assert_eq!(read(&looked), Some(Ok(Opened { shared: shared(), damage_note: String::new() })));
        assert_eq!((without(&looked).as_str(), run_parameters(&looked)), ("view=grid&sel=3", query));
        assert_eq!((read("view=grid"), run_parameters("view=grid")), (None, String::new()));
    }

    #[test]
    fn punctuation_after_a_link_is_ignored() {
        for event in [None, Some(12)] {
            let query = written(&Shared { event, ..shared() });
            for ending in [".", ").", ","] {
                assert_eq!(read(&format!("{query}{ending}")), read(&query));
            }
        }
    }

    #[test]
    fn link_without_run_reports_error() {
        let query = written(&shared());
        let rest: Vec<&str> = query.split('&').filter(|pair| !pair.starts_with("run=")).collect();
        let why =
            read(&rest.join("&")).expect("the query is still a link").expect_err("the setup is missing");
        assert!(why.contains("no setup"), "{why}");
        assert!(why.contains("Check that you copied the whole link"), "{why}");
    }

    #[test]
    fn old_link_still_opens() {
        let opened = read(OLD).expect("the query contains a run").expect("the input is valid");
        assert_eq!(
            opened.damage_note,
            "",
            "increment VERSION if the encoding changed: {}",
            written(&shared())
        );
        assert_eq!(opened.shared.recipe, shared().recipe);
        assert_eq!(opened.shared.acts[..8], shared().acts[..8]);
        // These were the defaults when the old link was created. They are written out so that the test does
        // not depend on the current defaults.
        let tuning = Tuning {
            strategy: Strategy::Hybrid,
            mode: Mode::PushPull,
            fanout: 1,
            interval_us: Duration::from_secs(1),
            jitter_percent: 10,
            arity: 2,
            cycles: true,
            limiter: LimiterConfig::Bucket { capacity: 256, refill_per_s: 128, reserve: 32 },
            probe_us: Duration::from_secs(1),
            indirect_probes: 3,
            suspicion_mult: 4,
            suspicion_max_mult: 6,
            local_health_max: 8,
            forget_us: Duration::from_secs(86_400),
            link_idle_us: Duration::from_secs(10),
            links_max: 64,
        };
        let network = Network {
            latency: Latency::Uniform { min_us: Duration::from_millis(5), max_us: Duration::from_millis(15) },
            loss_ppm: 0,
            duplicate_ppm: 0,
            reorder_ppm: 0,
            bandwidth_bytes_per_s: 0,
        };
        let tuned = [
            TimedOperation::new(9_700_000, Operation::Tune(tuning)),
            TimedOperation::new(9_700_000, Operation::Network(network)),
        ];
        assert_eq!(opened.shared.acts[8..], tuned);
        assert_eq!(written(&opened.shared), OLD, "the link round-trips");
    }

    #[test]
    fn link_at_limits_round_trips_and_larger_is_rejected() {
        let mut most = shared();
        most.at_us = AT_US_MAX;
        most.acts = vec![TimedOperation::new(9_500_000, Operation::Crash(3)); OPERATIONS_MAX];
        let opened = Opened { shared: most.clone(), damage_note: String::new() };
        assert_eq!(read(&written(&most)), Some(Ok(opened)));
        let refusal = |shared: &Shared| write(shared).expect_err("the run exceeds a limit");
        assert!(
            refusal(&Shared { at_us: AT_US_MAX + 1, ..most.clone() })
                .contains("simulates the run up to that time")
        );
        most.acts.push(TimedOperation::new(9_500_000, Operation::Heal));
        assert!(refusal(&most).starts_with("The run has 10,001 actions"));
        // Each of these actions, which partitions 500 of 1,000 nodes from the rest, takes about 900 bytes.
        let cuts =
            |count| vec![TimedOperation::new(9_500_000, Operation::Cut((500..1_000).collect())); count];
        most.acts = cuts(900);
        assert!(write(&most).is_ok_and(|query| {
            read(&query).is_some_and(|read| read.is_ok_and(|opened| opened.damage_note.is_empty()))
        }));
        most.acts = cuts(2_000);
        assert!(refusal(&most).contains("1,000,000 bytes"));
        most.acts.clear();
        most.recipe.model_description = Some("x".repeat(RECIPE_BYTES_MAX));
        assert!(refusal(&most).contains("setup is too large"));
    }

    #[test]
    fn truncated_link_opens_cluster_and_reports_loss() {
        let query = written(&shared());
        let cut = query.find("&t=").expect("the link has a time") - 5;
        assert!(lost(&query[..cut]).contains("actions are corrupt"));
        assert!(lost(&query[..cut]).contains("has no time"));
        assert!(lost(&query.replace("&t=9700000", "")).starts_with("The link has no time"));
        assert!(lost(&query.replace("t=9700000", "t=soon")).starts_with("The link has no time"));
        assert!(lost(&query.replace("t=9700000", "t=99999999999999")).starts_with("The link's time exceeds"));
    }

    #[test]
    fn invalid_link_error_explains_cause() {
        let query = written(&shared());
        assert!(refused(&query.replace("v=2", "v=9")).contains("has version 9"));
        assert!(refused(&query.replace("v=2&", "")).contains("no version"));
        assert!(refused(&query.replace("&acts", "x&acts")).contains("corrupt"));
        assert!(refused("v=2&run=").contains("corrupt"));
        let mut broken = shared();
        broken.recipe.setup = broken.recipe.setup.with(Field::Nodes, "90000");
        assert!(refused(&written(&broken)).contains("1 to 10,000 nodes"));
    }

    /// A link created when this format version was introduced.
    const OLD: &str = "v=2&run=9pOkbDcAAADwKAICAAEJAAI0MAEBMQIBMgMEMTAwMAQDMjU2BQMxMjgGATAHAzEwMAgCNDIACXBhcnRpdGlvbgA&acts=\
        z8rpQZ0AAADyLgrgxlsMFBQVFhcYGRobHB0eHyAhIiMkJSYngIl6AAMFY29sb3IDcmVkwKOGAQIDBnZpc2l0cwKgy5gBAB4eALQE\
        Ymx1ZeDlpAECHh8A8DjAqKUEEODqwwQEA4D4yQQMAgMHoIXQBBECAgHAhD0KAgEBgAKAASDAhD0DBAYIgMDd7sECgK3iBECghdAE\
        EgGIJ5h1AAAAAA&t=9700000";
}

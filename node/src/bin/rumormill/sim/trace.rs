//! Computes the trace hash of a single run, and writes trace files for the dashboard's Replay view.

use anyhow::Context;
use rumormill_core::Instant;
use rumormill_sim::{ExtendedScenario, Sim};
use serde::Serialize;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

/// Number of events simulated between writes to the trace file, which bounds memory use.
const BATCH: u32 = 10_000;

/// Runs `scenario` to completion and returns the hash of its trace. Also writes the trace to `file`, if
/// given.
pub(crate) fn run_and_hash_trace(scenario: &ExtendedScenario, file: Option<&Path>) -> anyhow::Result<u64> {
    let mut sim = Sim::extended(scenario.clone())?;
    let Some(path) = file else {
        sim.keep_trace(0);
        sim.run_to_end();
        report_refused_conditions(&sim);
        return Ok(sim.trace_hash());
    };
    let failed = || format!("failed to write {}", path.display());
    let mut file = BufWriter::new(File::create(path).with_context(failed)?);
    let header = scenario.base.trace_header(&format!("the scenario “{}”", scenario.base.name));
    write_line(&mut file, &header).with_context(failed)?;
    sim.keep_trace(u32::MAX);
    let end = Instant::ZERO + scenario.base.until_us;
    loop {
        let is_over = sim.run_until(end, BATCH) < BATCH;
        for record in sim.take_trace() {
            write_line(&mut file, &record).with_context(failed)?;
        }
        if is_over {
            break;
        }
    }
    file.flush().with_context(failed)?;
    report_refused_conditions(&sim);
    Ok(sim.trace_hash())
}

fn report_refused_conditions(sim: &Sim) {
    for refused in sim.refused_conditions() {
        eprintln!("condition {} was refused: {}", refused.index, refused.error);
    }
}

fn write_line(file: &mut impl Write, line: &impl Serialize) -> anyhow::Result<()> {
    serde_json::to_writer(&mut *file, line)?;
    Ok(file.write_all(b"\n")?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::event::TraceHeader;
    use rumormill_core::{Duration, TraceRecord};
    use rumormill_sim::Scenario;

    #[test]
    fn trace_file_has_header_and_does_not_change_hash() {
        let scenario =
            Scenario { name: "short".to_owned(), until_us: Duration::from_secs(3), ..Scenario::default() };
        let path = std::env::temp_dir().join(format!("rumormill-trace-{}.jsonl", std::process::id()));
        let with = run_and_hash_trace(&scenario.clone().into(), Some(&path)).unwrap();
        let without = run_and_hash_trace(&scenario.clone().into(), None).unwrap();
        assert_eq!(with, without);
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::remove_file(&path).unwrap();
        let (header, records) = text.split_once('\n').unwrap();
        let header: TraceHeader = serde_json::from_str(header).unwrap();
        assert!(header.known, "{header:?}");
        assert!(header.of.contains("“short”, 5 nodes"), "{header:?}");
        let records: Vec<TraceRecord> =
            records.lines().map(|line| serde_json::from_str(line).expect(line)).collect();
        assert!(records.len() > 20, "{}", records.len());
        assert!(records.is_sorted_by_key(|record| record.at), "{}", records.len());
    }

    #[test]
    fn write_error_names_the_file() {
        let error =
            run_and_hash_trace(&ExtendedScenario::default(), Some(Path::new("/no/such/folder/trace.jsonl")))
                .unwrap_err();
        assert!(format!("{error:#}").contains("/no/such/folder/trace.jsonl"), "{error:#}");
    }
}

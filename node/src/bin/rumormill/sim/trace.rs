//! Checks a single run, computes its trace hash, and writes its trace file for the dashboard's Replay view.

use anyhow::Context;
use rumormill_sim::Scenario;
use rumormill_sim::checkers::{TracedRun, check_and_trace};
use serde::Serialize;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

/// Runs `scenario` to its end with all checkers. Also writes the trace to `file`, if given.
pub(crate) fn run_traced(scenario: &Scenario, file: Option<&Path>) -> anyhow::Result<TracedRun> {
    let Some(path) = file else { return Ok(check_and_trace(scenario, &mut |_| ())?) };
    let failed = || format!("failed to write {}", path.display());
    let mut file = BufWriter::new(File::create(path).with_context(failed)?);
    let header = scenario.trace_header(&format!("the scenario “{}”", scenario.name));
    write_line(&mut file, &header).with_context(failed)?;
    let mut written = Ok(());
    let run = check_and_trace(scenario, &mut |record| {
        if written.is_ok() {
            written = write_line(&mut file, record);
        }
    })?;
    written.with_context(failed)?;
    file.flush().with_context(failed)?;
    Ok(run)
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

    #[test]
    fn trace_file_has_header_and_does_not_change_hash() {
        let scenario = Scenario::default().with_name("short").with_until(Duration::from_secs(3));
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("trace.jsonl");
        let with = run_traced(&scenario, Some(&path)).unwrap();
        let without = run_traced(&scenario, None).unwrap();
        assert_eq!(with.sim.trace_hash(), without.sim.trace_hash());
        let text = std::fs::read_to_string(&path).unwrap();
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
            run_traced(&Scenario::default(), Some(Path::new("/no/such/folder/trace.jsonl"))).unwrap_err();
        assert!(format!("{error:#}").contains("/no/such/folder/trace.jsonl"), "{error:#}");
    }
}

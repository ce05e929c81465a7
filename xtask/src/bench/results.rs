//! The recorded results: one table for each section, with the circumstances of its measurement.

use crate::process;
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::{collections::BTreeMap, fs, thread};

/// The measurements by section name.
pub(super) type Results = BTreeMap<String, Measurement>;

/// Rows of formatted cells. The first row is the header, and the first cell of each row is its label.
pub(super) type Table = Vec<Vec<String>>;

pub(super) struct Measurement {
    pub(super) date: String,
    pub(super) version: String,
    pub(super) machine: String,
    pub(super) table: Table,
}

impl Measurement {
    pub(super) fn taken_now(version: String, table: Table) -> Result<Self> {
        let date = process::stdout_of("date", &["-u", "+%F"]).context("failed to run `date`")?;
        Ok(Self { date, version, machine: describe_machine()?, table })
    }
}

pub(super) fn parse(text: &str) -> Result<Results> {
    let mut results = Results::new();
    for (section, value) in serde_json::from_str::<BTreeMap<String, Value>>(text)? {
        let measurement = parse_measurement(&value).with_context(|| format!("in section `{section}`"))?;
        results.insert(section, measurement);
    }
    Ok(results)
}

pub(super) fn parse_table(value: &Value) -> Result<Table> {
    let table: Table = serde_json::from_value(value.clone()).context("the table is not a list of rows")?;
    ensure!(table.len() >= 2, "the table has no rows");
    ensure!(table[0].len() >= 2, "the table has no figures");
    ensure!(table.iter().all(|row| row.len() == table[0].len()), "the table's rows differ in length");
    Ok(table)
}

pub(super) fn to_json(results: &Results) -> String {
    let mut sections = json!({});
    for (section, Measurement { date, version, machine, table }) in results {
        sections[section] = json!({ "date": date, "machine": machine, "table": table, "version": version });
    }
    format!("{sections:#}\n")
}

fn parse_measurement(value: &Value) -> Result<Measurement> {
    Ok(Measurement {
        date: value["date"].as_str().context("the date is missing")?.to_owned(),
        version: value["version"].as_str().context("the version is missing")?.to_owned(),
        machine: value["machine"].as_str().context("the machine is missing")?.to_owned(),
        table: parse_table(&value["table"])?,
    })
}

fn describe_machine() -> Result<String> {
    let cpu_info = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = match cpu_info.lines().find_map(|line| line.strip_prefix("model name")) {
        Some(rest) => rest.trim_start_matches([' ', '\t', ':']),
        None => std::env::consts::ARCH,
    };
    Ok(format!("{model}, {} cores", thread::available_parallelism()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_measurement_is_rejected() {
        let complete =
            json!({ "date": "d", "version": "v", "machine": "m", "table": [["a", "b"], ["c", "1"]] });
        assert!(parse_measurement(&complete).is_ok());
        for (field, value) in [
            ("date", json!(null)),
            ("version", json!(null)),
            ("machine", json!(null)),
            ("table", json!([["a", "b"]])),
            ("table", json!([[], []])),
            ("table", json!([["a", "b"], ["c"]])),
        ] {
            let mut measurement = complete.clone();
            measurement[field] = value;
            assert!(parse_measurement(&measurement).is_err(), "{measurement}");
        }
    }
}

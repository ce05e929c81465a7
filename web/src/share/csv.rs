//! Exports charts and tables as CSV. Network addresses are the only values that may need CSV quoting: node
//! names cannot contain commas, and no other user-supplied text is exported.

use crate::lab::wire::protocol::Sample;
use crate::live::model::rates::Rates;
use crate::ui::RowField;

/// Formats the data of the write propagation chart as CSV, with one row per sample.
pub fn curve(samples: &[Sample]) -> String {
    let mut text =
        "time_s,informed,up,messages,messages_with_state,bytes,messages_with_state_arrived\n".to_owned();
    for sample in samples {
        let Sample { at_us, informed, up, messages, payload, bytes, arrived } = sample;
        let at = seconds(*at_us);
        text.push_str(&format!("{at},{informed},{up},{messages},{payload},{bytes},{arrived}\n"));
    }
    text
}

/// Formats a time in seconds with microsecond precision.
pub(crate) fn seconds(at_us: u64) -> String {
    format!("{}.{:06}", at_us / 1_000_000, at_us % 1_000_000)
}

/// Formats `rows` as CSV, with one column for each of `fields`. Unknown values are left empty.
pub fn table<R>(fields: &[RowField<R>], rows: &[R]) -> String {
    let line =
        |of: &dyn Fn(&RowField<R>) -> String| fields.iter().map(of).collect::<Vec<_>>().join(",") + "\n";
    let lines = rows.iter().map(|row| line(&|field| cell(&(field.value)(row).unwrap_or_default())));
    line(&|field| field.name.to_owned()) + &lines.collect::<String>()
}

/// Formats a live node's traffic rates as CSV, with one row per second. The last row is for the Unix time
/// `newest`. A row contains only the time if no data was received for that second.
pub fn traffic(seconds: impl ExactSizeIterator<Item = Option<Rates>>, newest: u64) -> String {
    let mut text =
        "second,sent_messages,received_messages,sent_bytes,received_bytes,throttled,tokens\n".to_owned();
    let first = (newest + 1).saturating_sub(seconds.len() as u64);
    for (second, rates) in (first..).zip(seconds) {
        let rates = rates.map_or_else(
            || ",,,,,".to_owned(),
            |rates| {
                let Rates { sent_messages, received_messages, sent_bytes, received_bytes, throttled, tokens } = rates;
                let tokens = tokens.map(|tokens| format!("{tokens:.0}")).unwrap_or_default();
                format!("{sent_messages:.2},{received_messages:.2},{sent_bytes:.1},{received_bytes:.1},{throttled:.2},{tokens}")
            },
        );
        text.push_str(&format!("{second},{rates}\n"));
    }
    text
}

/// Quotes a field as specified by RFC 4180.
fn cell(text: &str) -> String {
    if text.contains([',', '"', '\n', '\r']) {
        format!("\"{}\"", text.replace('"', "\"\""))
    } else {
        text.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draw::nodes::WriteState;
    use crate::lab::panel::node_table::NODE_FIELDS;
    use crate::lab::wire::protocol::{NodeState, Row};
    use crate::live::model::members::{Health, MemberRow, SyncStatus};
    use crate::live::tabs::nodes::MEMBER_FIELDS;
    use rumormill_core::NodeId;

    #[test]
    fn export_has_header_and_one_row_per_item() {
        let sample = Sample {
            at_us: 1_250_000,
            informed: 3,
            up: 5,
            messages: 40,
            payload: 4,
            bytes: 1_234,
            arrived: 2,
        };
        assert_eq!(curve(&[sample]).lines().nth(1), Some("1.250000,3,5,40,4,1234,2"));
        let row = Row {
            node: 7,
            id: NodeId::new("n07").unwrap(),
            state: NodeState::Alive,
            write: WriteState::Lacks,
            suspected_by: 0,
            has_internals: true,
            keys: 1,
            active: 2,
            links: 3,
            sent: 4,
            throttled: 5,
        };
        let gone = Row { state: NodeState::Down, has_internals: false, suspected_by: 6, ..row.clone() };
        let table = table(NODE_FIELDS, &[row, gone]);
        let lines: Vec<&str> = table.lines().skip(1).collect();
        assert_eq!(lines, ["n07,alive,false,1,2,3,4,5,0", "n07,down,false,,,,,,6"]);
        for table in [curve(&[]), super::table(NODE_FIELDS, &[])] {
            assert_eq!(table.lines().count(), 1);
        }
    }
    #[test]
    fn unknown_live_values_are_empty() {
        let row = MemberRow {
            id: NodeId::new("n1").unwrap(),
            is_self: false,
            health: Health::Alive,
            address: Some("ws://n1/a,\"b\"".to_owned()),
            incarnation: 3,
            is_linked: true,
            unanswered_ms: None,
            sync: SyncStatus::Behind(2),
            peers: Some((4, 5)),
            report_age_ms: Some(70),
            replica: None,
            instances: Default::default(),
            version: "0.2.0".to_owned(),
            uptime_ms: None,
            fanout: None,
            zone: String::new(),
            tags: String::new(),
            warning: None,
        };
        let unknown = MemberRow { address: None, peers: None, report_age_ms: None, ..row.clone() };
        let table = table(MEMBER_FIELDS, &[row, unknown]);
        let lines: Vec<&str> = table.lines().skip(1).collect();
        let complete = "n1,alive,\"ws://n1/a,\"\"b\"\"\",3,true,,2 writes behind,4,5,70,0.2.0,,,";
        assert_eq!(lines, [complete, "n1,alive,,3,true,,2 writes behind,,,,0.2.0,,,"]);
        let rates = Rates { sent_messages: 1.5, tokens: Some(256.0), ..Rates::default() };
        let table = traffic([Some(rates), None].into_iter(), 100);
        let lines: Vec<&str> = table.lines().skip(1).collect();
        assert_eq!(lines, ["99,1.50,0.00,0.0,0.0,0.00,256", "100,,,,,,"]);
    }
}

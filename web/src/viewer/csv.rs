//! Exports the write propagation chart as CSV.

use crate::protocol::Sample;
use crate::ui::csv::line;

/// Formats the data of the write propagation chart as CSV, with one row per sample.
pub(crate) fn curve(samples: &[Sample]) -> String {
    let mut text =
        "time_s,informed,up,messages,messages_with_state,bytes,messages_with_state_arrived\n".to_owned();
    for sample in samples {
        text += &line(&[
            seconds(sample.at_us),
            sample.informed.to_string(),
            sample.up.to_string(),
            sample.messages.to_string(),
            sample.payload.to_string(),
            sample.bytes.to_string(),
            sample.payload_delivered.to_string(),
        ]);
    }
    text
}

/// Formats a time in seconds with microsecond precision.
pub(crate) fn seconds(at_us: u64) -> String {
    format!("{}.{:06}", at_us / 1_000_000, at_us % 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draw::nodes::WriteState;
    use crate::protocol::{NodeState, Row};
    use crate::ui::csv::table;
    use crate::viewer::panel::node_table::NODE_FIELDS;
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
            payload_delivered: 2,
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
        let text = table(NODE_FIELDS, &[row, gone]);
        let lines: Vec<&str> = text.lines().skip(1).collect();
        assert_eq!(lines, ["n07,alive,false,1,2,3,4,5,0", "n07,down,false,,,,,,6"]);
        for table in [curve(&[]), table(NODE_FIELDS, &[])] {
            assert_eq!(table.lines().count(), 1);
        }
    }
}

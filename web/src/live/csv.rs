//! Exports the traffic chart as CSV.

use crate::live::model::sources::rates::Rates;
use crate::ui::csv::line;

/// Formats a live node's traffic rates as CSV, with one row per second. The last row is for the Unix time
/// `newest`. A row contains only the time if no data was received for that second.
pub(super) fn traffic(seconds: impl ExactSizeIterator<Item = Option<Rates>>, newest: u64) -> String {
    let mut text =
        "second,sent_messages,received_messages,sent_bytes,received_bytes,throttled,tokens\n".to_owned();
    let first = (newest + 1).saturating_sub(seconds.len() as u64);
    for (second, rates) in (first..).zip(seconds) {
        let mut cells = vec![second.to_string()];
        cells.extend(rates.map(rate_cells).unwrap_or_default());
        text += &line(&cells);
    }
    text
}

fn rate_cells(rates: Rates) -> [String; 6] {
    [
        format!("{:.2}", rates.sent_messages),
        format!("{:.2}", rates.received_messages),
        format!("{:.1}", rates.sent_bytes),
        format!("{:.1}", rates.received_bytes),
        format!("{:.2}", rates.throttled),
        rates.tokens.map(|tokens| format!("{tokens:.0}")).unwrap_or_default(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::model::nodes_tab::members::MemberCounts;
    use crate::live::model::nodes_tab::members::{Health, MemberRow, SyncStatus};
    use crate::live::tabs::nodes::MEMBER_FIELDS;
    use crate::ui::csv::table;
    use rumormill_core::NodeId;

    #[test]
    fn unknown_live_values_are_empty() {
        let row = MemberRow {
            id: NodeId::new("n1").unwrap(),
            is_browser_tab: false,
            is_phone: false,
            condition: None,
            is_outbound_only: false,
            hubs: Vec::new(),
            installed: Default::default(),
            is_self: false,
            health: Health::Alive,
            address: Some("ws://n1/a,\"b\"".to_owned()),
            incarnation: 3,
            is_linked: true,
            unanswered_ms: None,
            sync: SyncStatus::Behind(2),
            peers: Some(MemberCounts { active: 4, known: 5 }),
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

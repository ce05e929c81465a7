//! Draws the comparisons as bar charts in SVG.
//!
//! The image has its own background, so it is readable even where the page's theme differs from the system's.

use super::{page::group_digits, results::Table};
use anyhow::{Context, Result};

/// The chart of one section's table.
pub(super) struct Chart {
    pub(super) section: &'static str,
    pub(super) path: &'static str,
    title: &'static str,
    /// The label of each row that gets a panel, and its better direction. Of several rows with one label, the first is drawn.
    panels: &'static [(&'static str, &'static str)],
}

pub(super) const CHARTS: [Chart; 2] = [
    Chart {
        section: "gossip",
        path: "docs/internals/benchmarks-gossip.svg",
        title: "Rumormill compared with Serf, on 100 processes",
        panels: &[
            ("An update reaches all nodes", "lower"),
            ("The same with 5 % packet loss", "lower"),
            ("A killed process is detected", "lower"),
            ("A paused process is detected", "lower"),
            ("Idle bytes per second", "lower"),
            ("Resident memory", "lower"),
        ],
    },
    Chart {
        section: "servers",
        path: "docs/internals/benchmarks.svg",
        title: "Rumormill compared with NATS, etcd and Consul",
        panels: &[
            ("Writes per second", "higher"),
            ("Reads per second", "higher"),
            ("Write latency under load, p99", "lower"),
            ("Resident memory, idle", "lower"),
        ],
    },
];

// Sizes in pixels.
const WIDTH: usize = 640;
const MARGIN: usize = 20;
const LINE_HEIGHT: usize = 22;
const BAR_LEFT: f64 = 250.0;
const BAR_WIDTH_MAX: f64 = 305.0;

const STYLE: &str = "<style>
svg { font: 13px system-ui, sans-serif }
.heading { font-weight: 600 }
text { fill: #1f2328 } .background { fill: #fff } .rumormill { fill: #0969da } .other { fill: #818b98 }
@media (prefers-color-scheme: dark) { text { fill: #f0f6fc } .background { fill: #0d1117 } .rumormill { fill: #4493f8 } }
</style>";

impl Chart {
    pub(super) fn render(&self, table: &Table) -> Result<String> {
        let systems = &table[0][1..];
        let panel_height = (systems.len() + 1) * LINE_HEIGHT + MARGIN;
        let height = self.panels.len() * panel_height + MARGIN;
        let mut lines = vec![
            format!(
                r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}">"#
            ),
            format!("<title>{}</title>", self.title),
            STYLE.to_owned(),
            r#"<rect class="background" width="100%" height="100%" rx="6"/>"#.to_owned(),
        ];
        for (index, (label, better)) in self.panels.iter().copied().enumerate() {
            let row = table.iter().find(|row| row[0] == label);
            let row = row.with_context(|| format!("the comparison has no row '{label}'"))?;
            lines.push(format!(r#"<g transform="translate(0 {})">"#, MARGIN + index * panel_height));
            lines.push(format!(
            r#"<text x="{MARGIN}" y="12"><tspan class="heading">{label}</tspan> ({better} is better)</text>"#
        ));
            lines.extend(draw_bars(systems, &row[1..])?);
            lines.push("</g>".to_owned());
        }
        lines.push("</svg>\n".to_owned());
        Ok(lines.join("\n"))
    }
}

fn draw_bars(systems: &[String], cells: &[String]) -> Result<Vec<String>> {
    let values = cells.iter().map(|cell| leading_number(cell)).collect::<Result<Vec<f64>>>()?;
    let largest = values.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
    let mut lines = Vec::new();
    for (index, system) in systems.iter().enumerate() {
        let top = (index + 1) * LINE_HEIGHT;
        let baseline = top + 12;
        let width = BAR_WIDTH_MAX * values[index] / largest;
        let class = if system.starts_with("Rumormill") { "rumormill" } else { "other" };
        let median = cells[index].split(" (").next().unwrap_or_default();
        let figure = escape(&group_digits(median));
        lines.push(format!(r#"<text x="{MARGIN}" y="{baseline}">{}</text>"#, escape(system)));
        lines.push(format!(
            r#"<rect class="{class}" x="{BAR_LEFT}" y="{top}" width="{width:.0}" height="15" rx="2"/>"#
        ));
        lines.push(format!(r#"<text x="{:.0}" y="{baseline}">{figure}</text>"#, BAR_LEFT + width + 6.0));
    }
    Ok(lines)
}

fn leading_number(cell: &str) -> Result<f64> {
    let number = cell.split(' ').next().unwrap_or_default();
    number.parse().with_context(|| format!("'{cell}' does not start with a number"))
}

/// Converts a Markdown cell to XML text.
fn escape(cell: &str) -> String {
    cell.replace('`', "").replace('&', "&amp;").replace('<', "&lt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bars_are_proportional_and_need_numbers() {
        let systems = ["`a&b`", "c"].map(String::from);
        let bars = draw_bars(&systems, &["2.0 ms", "10 ms"].map(String::from)).unwrap().concat();
        for part in [">a&amp;b<", r#"y="22" width="61""#, r#"y="44" width="305""#] {
            assert!(bars.contains(part), "{bars}");
        }
        assert!(draw_bars(&systems, &["2 ms", "unknown"].map(String::from)).is_err());
    }
}

//! The files that every source can export: the picture, the chart and the node table.

use super::csv::curve;
use super::driver::Driver;
use super::model::state::Viewer;
use super::panel::node_table::NODE_FIELDS;
use crate::browser::files;
use crate::draw::palette::Palette;
use crate::draw::views::ViewKind;
use crate::protocol::Record;
use crate::ui::csv;
use crate::ui::share::{Export, Offer};

/// The description of the files in [`offers`].
pub const HINT: &str = "Image: the current view as PNG. Chart and nodes: CSV.";

/// Returns the reason why nothing can be exported, until the worker has sent its `record`.
pub fn unavailable(record: Option<&Record>) -> Option<&'static str> {
    record.is_none().then_some("Preparing the export")
}

/// Returns the download buttons.
pub fn offers(viewer: &Viewer, record: Option<&Record>) -> Vec<Offer> {
    let reason = unavailable(record);
    let picture_reason = match viewer.display.view_kind {
        ViewKind::Table => Some("Use “Nodes” to export the table"),
        _ => reason,
    };
    vec![
        (Export::Picture, "Image", "save-picture", picture_reason),
        (Export::Curve, "Chart", "save-curve", reason),
        (Export::Nodes, "Nodes", "save-nodes", reason),
    ]
}

/// Downloads a file whose name starts with `stem`. Returns `false` if the browser rejects the download, or if
/// `export` is not among the [`offers`].
pub fn save(export: Export, stem: &str, record: &Record, viewer: &Viewer, driver: &Driver) -> bool {
    match export {
        Export::Picture => {
            let ground = Palette::of(driver.is_dark).background;
            files::save_picture(&format!("{stem}.png"), &driver.canvases.canvases.each_ref(), ground)
        }
        Export::Curve => {
            files::save(&format!("{stem}.curve.csv"), "text/csv", &curve(viewer.latest.series.samples()))
        }
        Export::Nodes => {
            files::save(&format!("{stem}.nodes.csv"), "text/csv", &csv::table(NODE_FIELDS, &record.rows))
        }
        Export::Trace | Export::Scenario => false,
    }
}

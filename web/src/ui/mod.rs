//! Base UI components, styled by `web/style/components.css`. The public modules contain larger components
//! that Lab and Live share.

mod button;
mod panel;
mod field;
mod badge;
mod table;
mod segmented;
mod notice;
mod dialog;
pub mod menu;
mod latest;
mod keys;
mod name;
mod message;
mod icon;
mod view_select;

pub mod settings;
pub mod csv;
pub mod share;
pub mod events;
pub mod time_bar;

pub use badge::{Badge, SourceBar, Tone};
pub use button::{Button, ButtonKind};
pub use dialog::Dialog;
pub use field::{Check, Select, SelectField, TextField};
pub use icon::{IconName, icon};
pub use keys::key_list;
pub use latest::{Latest, use_latest};
pub use message::message_ends;
pub use name::{isolate_bidi, one_line};
pub use notice::{Announcer, Empty, Notice};
pub use panel::{Panel, back, close, nav_row};
pub use segmented::{Choice, Segmented};
pub use table::{Column, Fact, RowField, Table, fact_list};
pub use view_select::view_select;

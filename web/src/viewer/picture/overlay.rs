//! The additions that a source can make to the picture and the chart.

use super::theory_line::TheoryLine;
use crate::worker::batch::Band;
use std::rc::Rc;

#[derive(Clone, Debug, Default)]
pub struct Overlay {
    /// The theoretical prediction of how a write spreads.
    pub theory: Option<Rc<TheoryLine>>,
    /// The variation of write propagation across simulations with different random seeds.
    pub band: Option<Rc<Band>>,
}

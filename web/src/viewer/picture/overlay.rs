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
    /// Whether a tutorial is open. The viewer then shows less detail.
    pub is_guided: bool,
}

impl Overlay {
    /// Returns the prediction to draw in the chart. The tutorial does not explain it, and so omits it.
    pub fn chart_theory(&self) -> Option<&TheoryLine> {
        if self.is_guided { None } else { self.theory.as_deref() }
    }
}

//! Functions that a browser has, and that the page would otherwise have to load: together some kilobytes. Their last digit may
//! differ between browsers, so they are for pictures and never for a simulation.

#[cfg(target_arch = "wasm32")]
pub use js_sys::Math::{cos, pow, sin};

#[cfg(not(target_arch = "wasm32"))]
pub use native::{cos, pow, sin};

/// For tests on this machine.
#[cfg(not(target_arch = "wasm32"))]
mod native {
    pub fn cos(angle: f64) -> f64 {
        angle.cos()
    }

    pub fn sin(angle: f64) -> f64 {
        angle.sin()
    }

    pub fn pow(base: f64, exponent: f64) -> f64 {
        base.powf(exponent)
    }
}

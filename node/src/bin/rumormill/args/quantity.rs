//! Numbers with a unit, such as `1.5s` or `512MiB`. All arithmetic is exact.

/// Maximum number of digits after the decimal point. It keeps every product within 128 bits.
const FRACTION_DIGITS_MAX: usize = 12;

/// A decimal number and the word that follows it.
pub(super) struct Quantity<'a> {
    whole: &'a str,
    fraction: &'a str,
    pub(super) unit: &'a str,
}

/// A quantity in a base unit.
pub(super) struct Scaled {
    /// The result, rounded down.
    pub(super) value: u64,
    pub(super) is_exact: bool,
}

impl<'a> Quantity<'a> {
    /// Splits off the quantity at the start of `text`. Returns it with the rest of the text.
    pub(super) fn split_first(text: &'a str) -> Option<(Self, &'a str)> {
        let (number, rest) =
            split_while(text.strip_prefix('+').unwrap_or(text), |c| c.is_ascii_digit() || c == '.');
        let (unit, rest) = split_while(rest.trim_start(), |c| c.is_ascii_alphabetic());
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        if number.is_empty()
            || number.ends_with('.')
            || fraction.contains('.')
            || fraction.len() > FRACTION_DIGITS_MAX
        {
            return None;
        }
        Some((Self { whole, fraction, unit }, rest.trim_start()))
    }

    /// Multiplies the number by the size of its unit. Returns `None` if the result exceeds 64 bits.
    pub(super) fn scale(&self, unit_size: u64) -> Option<Scaled> {
        let digits: u128 = [self.whole, self.fraction].concat().parse().ok()?;
        let product = digits.checked_mul(unit_size.into())?;
        let divisor = 10_u128.pow(self.fraction.len() as u32);
        Some(Scaled {
            value: (product / divisor).try_into().ok()?,
            is_exact: product.is_multiple_of(divisor),
        })
    }
}

fn split_while(text: &str, matches: impl Fn(char) -> bool) -> (&str, &str) {
    let rest = text.trim_start_matches(matches);
    text.split_at(text.len() - rest.len())
}

//! The syntax of sizes in flags, environment variables and configuration files.

use super::parse::trim_and_unquote;
use super::quantity::Quantity;

/// Each unit in lower case, with its size in bytes. `M` and `G` are omitted, because Docker and Kubernetes disagree on them.
const UNITS: [(&[&str], u64); 9] = [
    (&["", "b"], 1),
    (&["kb"], 1_000),
    (&["mb"], 1_000_000),
    (&["gb"], 1_000_000_000),
    (&["tb"], 1_000_000_000_000),
    (&["kib", "ki"], 1 << 10),
    (&["mib", "mi"], 1 << 20),
    (&["gib", "gi"], 1 << 30),
    (&["tib", "ti"], 1 << 40),
];

pub(crate) const SYNTAX: &str = "must be a size such as 512MiB or 2GB, or a whole number of bytes";

/// Parses a size or a bare number of bytes.
pub(crate) fn bytes(text: &str) -> Result<u64, &'static str> {
    let Some((quantity, "")) = Quantity::split_first(trim_and_unquote(text)) else { return Err(SYNTAX) };
    let unit = quantity.unit.to_ascii_lowercase();
    let (_, unit_bytes) = UNITS.iter().find(|(names, _)| names.contains(&unit.as_str())).ok_or(SYNTAX)?;
    let size = quantity.scale(*unit_bytes).ok_or(SYNTAX)?;
    // A fraction of a byte suggests a forgotten unit, and 0 disables some limits.
    if !size.is_exact && (*unit_bytes == 1 || size.value == 0) {
        return Err(SYNTAX);
    }
    Ok(size.value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimal_and_binary_units_differ() {
        for (text, expected) in [
            ("512", 512),
            ("+512", 512),
            ("18446744073709551615", u64::MAX),
            ("512MB", 512_000_000),
            ("512MiB", 512 << 20),
            ("'512 mib'", 512 << 20),
            ("2Gi", 2 << 30),
            ("1.5GB", 1_500_000_000),
            ("0.1KiB", 102),
        ] {
            assert_eq!(bytes(text), Ok(expected), "{text}");
        }
        for invalid in ["", "MB", "512M", "1.5", "-1MB", "1MB2", "1,5GB", "0.0001kB", "99999999TiB"] {
            assert_eq!(bytes(invalid), Err(SYNTAX), "{invalid}");
        }
    }
}

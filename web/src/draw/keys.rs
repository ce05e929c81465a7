//! Moves the selection in a picture of nodes with the keyboard.

/// Returns the selection after a key press: `None` if the key has no effect, and `Some(None)` if it clears
/// the selection. `stride` is the number of members per row.
pub fn step(key: &str, selected: Option<u32>, count: u32, stride: u32) -> Option<Option<u32>> {
    let last = count.checked_sub(1)?;
    let to = match (key, selected) {
        ("ArrowDown", Some(at)) if stride > 1 => (at + stride <= last).then_some(at + stride)?,
        ("ArrowUp", Some(at)) if stride > 1 => at.checked_sub(stride)?,
        ("ArrowRight" | "ArrowDown", Some(at)) if at < last => at + 1,
        ("ArrowRight" | "ArrowDown", _) | ("Home", _) => 0,
        ("ArrowLeft" | "ArrowUp", Some(at)) if at > 0 => at - 1,
        ("ArrowLeft" | "ArrowUp", _) | ("End", _) => last,
        ("Escape", Some(_)) => return Some(None),
        _ => return None,
    };
    Some(Some(to))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrow_keys_move_the_selection_and_escape_clears_it() {
        assert_eq!(step("ArrowRight", None, 3, 1), Some(Some(0)));
        assert_eq!(step("ArrowRight", Some(2), 3, 1), Some(Some(0)));
        assert_eq!(step("ArrowLeft", Some(0), 3, 1), Some(Some(2)));
        assert_eq!(step("End", None, 3, 1), Some(Some(2)));
        assert_eq!(step("Escape", Some(1), 3, 1), Some(None));
        assert_eq!(step("Escape", None, 3, 1), None);
        assert_eq!(step("a", Some(1), 3, 1), None);
        assert_eq!(step("Home", None, 0, 1), None);
        let in_rows = |key, at| step(key, Some(at), 7, 3);
        assert_eq!([in_rows("ArrowDown", 1), in_rows("ArrowUp", 4)], [Some(Some(4)), Some(Some(1))]);
        assert_eq!(
            [in_rows("ArrowDown", 5), in_rows("ArrowUp", 2)],
            [None, None],
            "the selection does not move past the first or last row"
        );
    }
}

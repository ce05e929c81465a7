//! Compares two values line by line.

/// Maximum product of the numbers of differing lines for which a minimal diff is computed. It bounds the table
/// of common subsequences to 4 MB.
const CELLS_MAX: usize = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Edit {
    Kept,
    Removed,
    Added,
}

/// Returns the lines of both texts in order, each with its edit. `None` means a missing value.
pub fn lines<'a>(old: Option<&'a str>, new: Option<&'a str>) -> Vec<(Edit, &'a str)> {
    let [old, new] = [old, new].map(|text| text.iter().flat_map(|text| text.split('\n')).collect::<Vec<_>>());
    let head = old.iter().zip(&new).take_while(|(a, b)| a == b).count();
    let tail = old[head..].iter().rev().zip(new[head..].iter().rev()).take_while(|(a, b)| a == b).count();
    let removed = &old[head..old.len() - tail];
    let added = &new[head..new.len() - tail];
    let is_small = removed.len().saturating_mul(added.len()) <= CELLS_MAX;
    // `common[i][j]` is the length of the longest common subsequence of `removed[i..]` and `added[j..]`.
    let mut common = Vec::new();
    if is_small {
        common = vec![vec![0_u32; added.len() + 1]; removed.len() + 1];
        for (i, j) in (0..removed.len()).rev().flat_map(|i| (0..added.len()).rev().map(move |j| (i, j))) {
            let is_equal = removed[i] == added[j];
            common[i][j] =
                if is_equal { common[i + 1][j + 1] + 1 } else { common[i + 1][j].max(common[i][j + 1]) };
        }
    }
    let mut lines: Vec<_> = old[..head].iter().map(|line| (Edit::Kept, *line)).collect();
    let mut i = 0;
    let mut j = 0;
    while i < removed.len() || j < added.len() {
        let line = match (removed.get(i), added.get(j)) {
            (Some(a), Some(b)) if a == b => (Edit::Kept, *a),
            (Some(a), b) if b.is_none() || !is_small || common[i + 1][j] >= common[i][j + 1] => {
                (Edit::Removed, *a)
            }
            _ => (Edit::Added, added[j]),
        };
        i += usize::from(line.0 != Edit::Added);
        j += usize::from(line.0 != Edit::Removed);
        lines.push(line);
    }
    lines.extend(old[old.len() - tail..].iter().map(|line| (Edit::Kept, *line)));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marked(old: Option<&str>, new: Option<&str>) -> String {
        lines(old, new)
            .into_iter()
            .map(|(edit, line)| format!("{}{line}", [' ', '-', '+'][edit as usize]))
            .collect()
    }

    #[test]
    fn only_changed_lines_are_marked() {
        assert_eq!(marked(Some("a\nb\nc\nd\ne"), Some("a\nx\nc\ne\nf")), " a-b+x c-d e+f");
        assert_eq!(marked(Some("a\na"), Some("a")), " a-a");
        assert_eq!([marked(None, Some("")), marked(Some("a"), None)], ["+", "-a"]);
    }

    #[test]
    fn large_diff_still_reproduces_both_texts() {
        let [old, new] = [3, 7].map(|step| {
            (0..5_000).map(|line| (line * step + step).to_string()).collect::<Vec<_>>().join("\n")
        });
        let diff = lines(Some(&old), Some(&new));
        let without = |edit| {
            diff.iter()
                .filter(|(other, _)| *other != edit)
                .map(|(_, line)| *line)
                .collect::<Vec<_>>()
                .join("\n")
        };
        assert_eq!((without(Edit::Added), without(Edit::Removed)), (old.clone(), new.clone()));
    }
}

//! Compares backups of different clusters and releases.

/// Returns a backup without the field `backup` of its first and last lines.
pub fn without_marks(backup: &str) -> String {
    let mut text = String::new();
    for line in backup.lines() {
        match line.rsplit_once(",\"backup\":") {
            Some((entry, _)) => text.extend([entry, "}\n"]),
            None => text.extend([line, "\n"]),
        }
    }
    text
}

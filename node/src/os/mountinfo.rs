//! Parses a mount table of Linux, `/proc/PID/mountinfo`.

use std::path::PathBuf;

/// A line of a mount table.
#[derive(Debug)]
pub struct Mount<'a> {
    /// The device of the file system, as `major:minor`.
    pub device: &'a str,
    /// The mounted path, from the root of its file system.
    pub source: String,
    /// The mount point.
    pub target: PathBuf,
    /// The type of the file system, such as `cgroup2`.
    pub file_system: &'a str,
    /// The options of the file system, separated by commas.
    pub options: &'a str,
}

/// Returns the mounts in `table`, and skips invalid lines.
pub fn parse(table: &str) -> impl Iterator<Item = Mount<'_>> {
    table.lines().filter_map(parse_line)
}

/// Parses `ID PARENT DEVICE ROOT MOUNT_POINT OPTIONS... - TYPE SOURCE SUPER_OPTIONS`.
fn parse_line(line: &str) -> Option<Mount<'_>> {
    let mut fields = line.split(' ').skip(2);
    let device = fields.next()?;
    let source = unescape(fields.next()?);
    let target = unescape(fields.next()?).into();
    let mut fields = fields.skip_while(|field| *field != "-").skip(1);
    let file_system = fields.next().unwrap_or_default();
    let options = fields.nth(1).unwrap_or_default();
    Some(Mount { device, source, target, file_system, options })
}

/// Decodes the octal escapes of a path. The backslash is last, so that it cannot start another escape.
fn unescape(path: &str) -> String {
    path.replace("\\040", " ").replace("\\011", "\t").replace("\\012", "\n").replace("\\134", "\\")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_unescaped_once_and_optional_fields_are_skipped() {
        let line = r"32 25 0:28 /a\040b\134040 /c\011d\012 rw shared:4 master:1 - cgroup none rw,memory";
        let mount = parse(line).next().expect("a valid line");
        assert_eq!(mount.source, r"/a b\040");
        assert_eq!(mount.target, PathBuf::from("/c\td\n"));
        assert_eq!([mount.device, mount.file_system, mount.options], ["0:28", "cgroup", "rw,memory"]);
    }
}

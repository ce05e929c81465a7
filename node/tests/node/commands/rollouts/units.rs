use super::{machine, stage};

const RENDER_UNIT: &str = include_str!("../../../../../deploy/shop-render.service");
const RESTORE_UNIT: &str = include_str!("../../../../../deploy/shop-restore.service");

/// Returns the words of all lines that assign the setting `name`.
fn setting(name: &str, unit: &'static str) -> Vec<&'static str> {
    let values = unit.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    values.flat_map(str::split_whitespace).collect()
}

/// Returns the command of `unit`, with the fixture's paths and command.
fn start_command(unit: &'static str) -> String {
    format!("exec {}", setting("ExecStart", unit).join(" "))
        .replace("/etc/shop/shop.j2", "template")
        .replace("/etc/shop/shop.conf", "file")
        .replace("--key-file /etc/rumormill/key", "")
        .replace("--exec \\", "--exec sh apply")
}

#[test]
fn only_the_unit_without_a_reload_is_ordered_against_the_service() {
    assert!(setting("Before", RENDER_UNIT).is_empty());
    assert_eq!(setting("After", RENDER_UNIT), ["shop-restore.service"]);
    assert!(setting("Before", RESTORE_UNIT).contains(&"shop.service"));
    assert!(!setting("ExecStart", RESTORE_UNIT).contains(&"--exec"));
    assert_eq!(setting("WantedBy", RESTORE_UNIT), ["shop.service"]);
    assert_eq!(setting("Type", RESTORE_UNIT), ["oneshot"]);
    assert_eq!(setting("RemainAfterExit", RESTORE_UNIT), ["yes"]);
}

#[test]
fn commands_of_the_units_restore_after_a_crash_without_a_node() {
    let mut fixture = machine("units");
    let mut consumer = fixture.spawn(&start_command(RENDER_UNIT));
    stage(&fixture, "new");
    consumer.kill();
    fixture.node.running.kill();
    fixture.run(&start_command(RESTORE_UNIT));
    assert_eq!(fixture.read("file"), "old\n");
    let _consumer = fixture.spawn(&start_command(RENDER_UNIT));
    fixture.holds("runs", "old\nnew\nold\n");
}

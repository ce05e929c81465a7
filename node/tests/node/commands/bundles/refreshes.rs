use super::{APPLY, SYNC, deploy, machine, start_sync, wait_for};
use crate::commands::fixture::Fixture;

fn machine_with_template(name: &str) -> Fixture {
    let fixture = machine(name);
    fixture.run("rumormill set color red");
    fixture.write("src/color.j2", "{{ key('color') }}");
    fixture
}

#[track_caller]
fn set_color(fixture: &Fixture, color: &str) {
    fixture.run(&format!("rumormill set color {color}"));
    fixture.holds("live/color", color);
}

#[test]
fn changed_key_rewrites_only_its_output_and_edited_files() {
    for layout in ["", "--keep-directory"] {
        let fixture = machine_with_template(&format!("refresh{layout}"));
        fixture.run(&format!("echo one > src/edited; touch src/mode; {APPLY} --force"));
        let _sync = fixture.spawn(&format!("{SYNC} {layout}"));
        fixture.holds("live/color", "red");
        let inode = fixture.run("ls -iL live/conf");
        fixture.run("echo two > live/edited; chmod +x live/mode");
        set_color(&fixture, "blue");
        assert_eq!(fixture.run("ls -iL live/conf"), inode);
        assert_eq!(fixture.read("live/edited"), "one\n");
        fixture.run("test ! -x live/mode");
    }
}

#[test]
fn failed_check_cannot_change_the_active_files() {
    let fixture = machine_with_template("refresh-check");
    fixture.write("check", r#"grep -q red "$1/color" || { echo spoilt > "$1/conf"; false; }"#);
    let _sync = start_sync(&fixture, "--check 'sh check {}'");
    fixture.run("rumormill set color blue");
    wait_for(&fixture, "cause", "check");
    assert_eq!(fixture.read("live/conf"), "one\n");
}

#[test]
fn restore_undoes_an_edit_in_place_during_the_trial_of_a_bundle() {
    let fixture = machine_with_template("refresh-restore");
    let sync = start_sync(&fixture, "");
    set_color(&fixture, "green");
    let _apply = fixture.spawn(&format!("echo yes > src/new; {}", APPLY.replace("1ms", "10m")));
    fixture.holds("live/new", "yes\n");
    set_color(&fixture, "blue");
    fixture.run("echo edited >> live/conf");
    sync.stop();
    assert_eq!(fixture.run("cat live/*"), "greenone\n");
}

#[test]
fn restore_undoes_an_edit_in_place_during_the_trial_of_a_key() {
    let fixture = machine_with_template("refresh-try-keys");
    let sync = fixture.spawn(SYNC);
    deploy(&fixture, "--try-keys --spread 1ms");
    set_color(&fixture, "blue");
    fixture.run("echo edited >> live/conf");
    sync.stop();
    assert_eq!(fixture.run("cat live/*"), "redone\n");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "second tier"]
fn changed_key_of_a_bundle_with_3900_files_writes_less_than_2_mb() {
    use super::large::write_random_files;
    use super::{DRIFT_LIMIT, until_within};

    let fixture = machine_with_template("refresh-large");
    write_random_files(&fixture, 3_900, 11_700_000, 1);
    fixture.run(&format!("{APPLY} --force"));
    let sync = fixture.spawn(&format!("{SYNC} --exec cp live/color loaded"));
    let bytes_written_until = |color: &str| -> u64 {
        until_within(3 * DRIFT_LIMIT, "the reload", || (fixture.read("loaded") == color).then_some(()));
        let counter = fixture.run(&format!("sed -n 's/^wchar: //p' /proc/{}/io", sync.0.id()));
        counter.trim().parse().expect("a number")
    };
    let before = bytes_written_until("red");
    fixture.run("rumormill set color blue");
    let written = bytes_written_until("blue") - before;
    assert!(written < 2_000_000, "{written} bytes");
    fixture.run("diff -r -x 'color*' src live/");
}

use super::{APPLY, SYNC, deploy, machine};
use crate::commands::fixture::Fixture;

/// Returns the warnings of an `apply` that accepts `template`.
#[track_caller]
fn warnings(fixture: &Fixture, template: &str) -> String {
    fixture.write("src/site.j2", template);
    fixture.run(&format!("{APPLY} --dry-run >preview 2>errors"));
    let errors = fixture.read("errors");
    errors.lines().filter(|line| line.starts_with("warning: ") && line.contains("site.j2")).collect()
}

#[test]
fn apply_refuses_a_template_that_fails_on_every_machine() {
    let fixture = machine("certain-errors");
    for (template, reason) in [
        ("user {{ web_user }};", "site.j2:2: the variable `web_user` is never defined"),
        ("{{ ansible_facts.hostname }}", "the variable `ansible_facts`"),
        ("{% for host in groups %}{% endfor %}", "the variable `groups`"),
        ("{% if a %}{{ b }}{% endif %}{{ b }}", "the variable `b`"),
        ("{{ key('a') | to_yaml }}", "the filter `to_yaml` is unknown"),
        ("{% if key('a') is version('1') %}{% endif %}", "the test `version` is unknown"),
        ("{{ lookup('env', 'HOME') }}", "the function `lookup` is unknown"),
        ("{% include 'other.j2' %}", "cannot include"),
        ("{% from 'other.j2' import item %}", "cannot include"),
        ("{% extends 'other.j2' %}", "cannot include"),
    ] {
        fixture.write("src/site.j2", &format!("{{{{ key('a') | default(1) }}}}\n{template}"));
        fixture.fails(APPLY, 2, reason);
    }
    for (template, reason) in [
        ("{{ name | upper }}", "undefined"),
        ("{% if not debug_mode %}{{ 1 | to_yaml }}{% endif %}", "to_yaml"),
        ("{{ 'a'.zfill(2) }}", "zfill"),
        ("{% for a in range(9) %}{{ 'x' * 1000000 }}{% endfor %}", "exceeds 8388608 bytes"),
    ] {
        fixture.write("src/site.j2", template);
        fixture.fails(APPLY, 2, reason);
    }
    fixture.fails("rumormill get shop/conf", 3, "shop/conf");
    fixture.write("src/site.j2", "user {{ key('user') }};");
    fixture.run(APPLY);
}

#[test]
fn apply_warns_of_an_unknown_name_that_a_machine_may_not_reach() {
    let fixture = machine("possible-errors");
    for (template, warning) in [
        ("{% if use_tls %}tls{% endif %}", "site.j2:1: the variable `use_tls`"),
        ("{{ port | default(80) }}", "the variable `port`"),
        ("{{ revision | default('none') }}", "the variable `revision`"),
        ("{{ key('a') or fallback }}", "the variable `fallback`"),
        ("{{ 1 if key('a') else fallback }}", "the variable `fallback`"),
        ("{% if key('a') %}{% else %}{{ 1 | to_yaml }}{% endif %}", "the filter `to_yaml`"),
        ("{% for a in keys('a') %}{{ a is version }}{% endfor %}", "the test `version`"),
        ("{% for a in members() %}{% else %}{{ lookup() }}{% endfor %}", "the function `lookup`"),
        ("{% macro unused(a=lookup()) %}{% endmacro %}", "the function `lookup`"),
        ("{% block a %}{{ b is defined }}{% endblock %}", "the variable `b`"),
        ("{{ key('a').zfill(2) }}", "the method `zfill`"),
        ("{% include 'other.j2' ignore missing %}", "cannot include"),
    ] {
        let printed = warnings(&fixture, template);
        assert!(printed.contains(warning), "{template}: {printed}");
    }
}

#[test]
fn apply_accepts_known_names_without_a_warning() {
    let fixture = machine("known-names");
    for template in [
        "{{ env('SITE') }} {{ key('a').b | fromjson | shellquote }} {{ revision()[0] }} {{ node().id }}",
        "{{ 1 // (revision() | length) }}",
        "{% for a, b in keys('a').items() if a is string %}{{ loop.index }}{{ loop.cycle(a, b) }}{% endfor %}",
        "{% macro m(a, b=1) %}{{ a ~ b }}{{ caller(a) }}{% endmacro %}{% call(c) m(1) %}{{ c }}{% endcall %}",
        "{% set n = namespace(a=1) %}{% set n.a = 2 %}{% set b %}x{% endset %}{% with c = b %}{{ c }}{% endwith %}",
        "{% for a in [[]] recursive %}{{ loop(a) }}{% endfor %}{% block b %}{% endblock %}{{ self.b() }}",
        "{% raw %}{{ other_tool }}{% endraw %}{# {{ comment }} #}",
    ] {
        assert_eq!(warnings(&fixture, template), "", "{template}");
    }
}

#[test]
fn templates_can_read_the_revision() {
    let fixture = machine("template-revision");
    fixture.write("src/site.j2", "{{ revision() }}");
    fixture.write("src/variable.j2", "{{ revision | default('none') }}");
    let _sync = fixture.spawn(SYNC);
    for revision in ["first", "second"] {
        deploy(&fixture, &format!("--force --retry --revision {revision}"));
        assert_eq!(fixture.read("live/site"), revision);
    }
    assert_eq!(fixture.read("live/variable"), "none");
    fixture.fails("rumormill render src/site.j2 -", 2, "revision is unknown");
}

#[test]
#[cfg(target_os = "linux")]
fn template_that_needs_too_much_memory_fails_and_sync_continues() {
    let fixture = machine("template-memory");
    let doubling = "{% set n = namespace(s='x' * 16) %}{% for i in range(COUNT) %}{% set n.s = n.s ~ n.s %}{% endfor %}\
                    {{ n.s | length }}";
    assert!(warnings(&fixture, &doubling.replace("COUNT", "28")).contains("too much memory"));

    fixture.run("rumormill set count 28 --value-json");
    fixture.write("src/site.j2", &doubling.replace("COUNT", "key('count')"));
    let _sync = fixture.spawn(SYNC);
    fixture.run(&format!("{APPLY} --force"));
    fixture.wait_for_text("log", "site.j2 needs too much memory");
    super::wait_for(&fixture, "cause", "template");
    fixture.run("rumormill set count 19 --value-json");
    fixture.holds("live/site", "8388608");
}

#[test]
#[cfg(target_os = "linux")]
fn render_that_waits_for_the_cpu_succeeds() {
    use rumormill_testkit::usage::children;
    use rustix::process::{Signal, kill_process};
    use std::time::Duration;

    let fixture = machine("template-stalled");
    fixture.run("rumormill set count 0 --value-json");
    fixture.write("src/site.j2", "{% for i in range(key('count')) %}{% endfor %}{{ key('count') }}");
    let sync = fixture.spawn(SYNC);
    deploy(&fixture, "--force");

    // Each change is rendered at least twice: for the comparison, and for the new files. A render can end unnoticed.
    let mut stalled = Vec::new();
    let mut count = 90_000;
    super::until_within(Duration::from_secs(120), "two stalled renders", || {
        count += 1;
        fixture.run(&format!("rumormill set count {count} --value-json"));
        super::until_within(Duration::from_secs(60), "the new output", || {
            for child in children(sync.0.0.id()).expect("a list of processes") {
                if !stalled.contains(&child) && kill_process(child, Signal::STOP).is_ok() {
                    stalled.push(child);
                    std::thread::sleep(Duration::from_secs(3));
                    // The child no longer exists if it had already sent its output.
                    let _ = kill_process(child, Signal::CONT);
                }
            }
            let log = fixture.read("log");
            assert!(!log.contains("did not finish"), "{log}");
            (fixture.read("live/site") == count.to_string()).then_some(())
        });
        (stalled.len() >= 2).then_some(())
    });
}

#[test]
fn error_has_no_control_characters() {
    let fixture = machine("error-escapes");
    fixture.write("src/site.j2", "{{ \x1b[31mRED }}");
    for command in [APPLY, "rumormill render src/site.j2 -"] {
        fixture.fails(command, 2, "{{ \u{fffd}[31mRED }}");
    }
}

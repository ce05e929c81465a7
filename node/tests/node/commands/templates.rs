use super::fixture::Fixture;

#[track_caller]
fn render(fixture: &Fixture, template: &str) -> String {
    fixture.write("t", template);
    fixture.run("rumormill render t - 2>log")
}

#[test]
fn missing_key_fails_wherever_it_would_become_text() {
    let fixture = Fixture::new("template-missing", "");
    let filters = "indent(4) join(',') string safe e lower upper title capitalize trim replace('a','b') pprint \
                   urlencode shellquote tojson split lines";
    let filtered = filters
        .split_whitespace()
        .flat_map(|filter| [format!("key('no') | {filter}"), format!("[{{'a': key('no')}}] | {filter}")]);
    let others = [
        "'%s' | format(key('no'))",
        "'%(a)s' | format(a=key('no'))",
        "['a', 'b'] | join(key('no'))",
        "'a\nb' | indent(key('no'))",
        "1.25 | round(key('no'))",
        "[key('no')] | map('indent') | list",
        "members() | join(',', attribute='typo')",
        "members() | join(',', 'typo')",
        "members() | map(attribute='typo') | join",
        "{key('no'): 1}",
        "key('no')[:8]",
        "'a' ~ key('no')",
        "'a' ~ [key('no')]",
        "key('no') | chain([1]) | list",
        "key('no') | zip([1]) | list",
        "owners('job', key('no'))",
        "range(1, key('no'))",
        "[1, key('no')] | sum",
        "[1, key('no')] | max",
    ];
    let accepted: Vec<String> = filtered
        .chain(others.map(str::to_owned))
        .filter(|expression| {
            fixture.write("t", &format!("{{{{ {expression} }}}}"));
            let printed = fixture.run("rumormill render t - 2>&1 || echo \"status $?\"");
            !(printed.contains("undefined") && printed.ends_with("status 2\n"))
        })
        .collect();
    assert_eq!(accepted, [""; 0]);
}

#[test]
fn missing_key_can_be_tested_and_replaced() {
    let fixture = Fixture::new("template-default", "");
    for (template, text) in [
        ("{{ key('no') | default('a\nb') | indent(2) }}", "a\n  b"),
        ("{{ (key('no') | d('abc'))[:2] }} {{ (key('no') or 'abc')[:1] }}", "ab a"),
        ("{{ key('no') is defined }} {{ key('no') is undefined }}", "false true"),
        ("{% if key('no') %}{{ key('no')[:1] }}{% else %}unset{% endif %}", "unset"),
        ("{% set it = key('no') %}{{ it[:1] if it is defined else 'undefined' }}", "undefined"),
        ("{{ [key('no'), 'a'] | select | join }} {{ [key('no')] | map('default', 'b') | join }}", "a b"),
        ("{{ ['a' if false, 'b'] | join(',') }}{{ ('a' if false) | indent }}", ",b"),
        ("{% macro m(it='a') %}{{ '-' ~ it }}{% endmacro %}{{ m(key('no')) }}", "-a"),
        ("{{ members() | join(',', attribute='status') }} {{ owners('job') | length }}", "alive 1"),
    ] {
        assert_eq!(render(&fixture, template), text, "{template}");
    }
}

#[test]
fn numbers_keep_every_digit() {
    let fixture = Fixture::new("template-numbers", "");
    let huge = "9".repeat(50);
    for number in [
        "18446744073709551616",
        "-9223372036854775809",
        &huge,
        "3.14159265358979323846",
        "0.10000000000000001",
    ] {
        fixture.run(&format!(
            "rumormill set n {number} --value-json; rumormill set m '{{\"a\":[{number}]}}' --value-json"
        ));
        let template = "{{ key('n') }} {{ key('n') | tojson }} {{ '' ~ key('n') }} {{ key('m').a | join }} \
                        {{ key('m') }} {{ key('m') | tojson }}";
        assert_eq!(render(&fixture, template), r#"N N N N {"a":[N]} {"a": [N]}"#.replace('N', number));
    }
}

#[test]
fn calculation_that_rounds_a_number_is_explicit_or_causes_a_warning() {
    let fixture = Fixture::new("template-arithmetic", "");
    fixture.run("rumormill set pi 3.14159265358979323846 --value-json; rumormill set half 0.5 --value-json");
    fixture.run("rumormill set big 18446744073709551616 --value-json");
    fixture.run("rumormill set odd 9007199254740993.5 --value-json; rumormill set huge 1e45 --value-json");
    fixture.fails("echo '{{ key(\"huge\") | int }}' | rumormill render - -", 2, "128 bits");
    for (template, text) in [
        ("{{ key('big') + 1 }} {{ key('half') * 3 }}", "18446744073709551617 1.5"),
        (
            "{{ key('pi') | float > 4 }} {{ key('pi') | round(2) }} {{ key('pi') }}",
            "false 3.14 3.14159265358979323846",
        ),
        ("{{ key('odd') | int }} {{ key('big') | int }}", "9007199254740993 18446744073709551616"),
        ("{{ '12345678901234567890.12' | int }} {{ '-2.5' | int }}", "12345678901234567890 -2"),
        ("{{ key('pi') | float > 3 }} {{ (key('pi') | float) * 2 }}", "true 6.283185307179586"),
    ] {
        assert_eq!(render(&fixture, template), text);
    }
    for template in ["{{ key('pi') > 4 }} {{ key('pi') > 3 }}", "{{ key('pi') * 2 }}"] {
        fixture.write("t", template);
        fixture.fails("rumormill render t -", 2, "add `| float`");
    }
}

#[test]
fn filters_quote_for_shells_urls_and_html() {
    let fixture = Fixture::new("template-quoting", "");
    for value in ["", "pg://db/shop?ssl=on&pool=5", "$HOME `id` \\ \"a\"\n*", "it's $HOME `id` \\ \"a\"\n*"] {
        fixture.write("value", value);
        fixture.run("rumormill set v - <value");
        fixture.write("env", &render(&fixture, "V={{ key('v') | shellquote }}\n"));
        assert_eq!(fixture.run(". ./env; printf %s \"$V\""), value);
    }
    assert_eq!(render(&fixture, "{{ [true] | shellquote }} {{ 1 | shellquote }}"), "'[true]' '1'");
    assert_eq!(render(&fixture, "{{ 'a&b c' | urlencode }} {{ 'a&b' | tojson }}"), r#"a%26b%20c "a\u0026b""#);
    fixture.write("t", r"{{ '\u0000' | shellquote }}");
    fixture.fails("rumormill render t -", 2, "NUL");
}

#[test]
fn text_can_be_parsed_and_its_misuse_causes_a_warning() {
    let fixture = Fixture::new("template-text", "");
    fixture.run(r#"rumormill set web '{"port": 81, "host": "a"}'; rumormill set flag false; rumormill set n 8; rumormill set cfg/ ''"#);
    // The first command may log that it waits for the node.
    render(&fixture, "{{ key('n') }}");
    for (template, text, warning) in [
        (
            "{{ (key('web') | fromjson).port }} {{ key('flag') | fromjson | bool }} {{ key('n') | int > 100 }}",
            "81 false false",
            "",
        ),
        ("{{ key('web') }} {{ key('n') | tojson }}", r#"{"port": 81, "host": "a"} "8""#, ""),
        ("{{ key('no') | fromjson | default(1) }} {{ 'Ymx1ZQ==' | b64decode }}", "1 blue", ""),
        ("{{ env('NO_SUCH_NAME') | default('x') }} {{ env('PATH') is string }}", "x true", ""),
        ("{{ key('flag') == 'false' }}", "true", ""),
        ("{{ key('web').port | default(80) }}", "80", "fromjson"),
        ("{{ key('flag') | bool }}", "false", ""),
        ("{{ not key('flag') }}", "false", "fromjson"),
        ("{{ key('n') > 100 }}", "true", "fromjson"),
        ("{{ service('tag.web') }}", "[]", "labels"),
        ("{{ keys('cfg/') | length }}", "1", "empty name"),
        ("{% for name, value in keys('cfg/') | items if name %}{{ name }}{% endfor %}end", "end", ""),
    ] {
        assert_eq!(render(&fixture, template), text, "{template}");
        let log = fixture.read("log");
        assert!(log.contains(warning), "{template}: {log}");
        assert_eq!(log.is_empty(), warning.is_empty(), "{template}: {log}");
    }
    for (template, error) in [
        ("{{ env('NO_SUCH_NAME') }}", "undefined"),
        ("{{ 'x' | fromjson }}", "not JSON"),
        ("{{ key \"n\" }}", "Go template"),
        ("{{/* comment */}}", "Go template"),
    ] {
        fixture.write("t", template);
        fixture.fails("rumormill render t -", 2, error);
    }
}

#[test]
fn removed_file_returns_with_its_permissions() {
    let fixture = Fixture::new("template-mode", "");
    let mode = || fixture.run("ls -l out | cut -c 1-10");
    fixture.write("t", "{{ key('k') | default(0) }}");
    fixture.run("umask 077; rumormill render t out --once --mode 640");
    assert_eq!(mode(), "-rw-r-----\n");
    fixture.run("rumormill render t out --once --mode 644; rumormill set k 1");
    assert_eq!(mode(), "-rw-r--r--\n");
    let _render = fixture.spawn("exec rumormill render t out --exec cp out copy");
    fixture.holds("copy", "1");
    fixture.run("chmod 600 out; rm out; rumormill set k 2");
    fixture.holds("out", "2");
    assert_eq!(mode(), "-rw-------\n");
}

#[test]
fn quiet_period_combines_writes_and_its_maximum_limits_the_delay() {
    let fixture = Fixture::new("template-wait", "");
    fixture.write("t", "{{ key('a') | default(0) }} {{ key('b') | default(0) }}\n");
    let _render = fixture.spawn("exec rumormill render t out --wait 5s:10s --exec sh -c 'cat out >> runs'");
    fixture.holds("runs", "0 0\n");
    fixture.run("rumormill set a 1; sleep 0.2; rumormill set b 1");
    fixture.holds("runs", "0 0\n1 1\n");
    let _writer = fixture.spawn("for number in $(seq 100); do rumormill set a busy$number; sleep 0.5; done");
    fixture.wait_for_text("runs", "busy");
}

#[test]
fn bool_parses_the_usual_words_and_rejects_other_text() {
    let fixture = Fixture::new("template-bool", "");
    // The first command may log that it waits for the node.
    render(&fixture, "{{ key('n') | default(0) }}");
    let check = |template: &str, variable: &str, text: &str, warning: &str| {
        fixture.write("t", template);
        assert_eq!(fixture.run(&format!("FLAG='{variable}' rumormill render t - 2>log")), text, "{variable}");
        let log = fixture.read("log");
        assert!(log.contains(warning), "{variable}: {log}");
        assert_eq!(log.is_empty(), warning.is_empty(), "{variable}: {log}");
    };
    let template = "{{ env('FLAG') | bool }}";
    for word in ["false", "False", "no", "OFF", "0", " false ", ""] {
        check(template, word, "false", "");
    }
    for word in ["true", "Yes", "on", "1"] {
        check(template, word, "true", "");
    }
    fixture.fails("FLAG=disabled rumormill render t -", 2, "`bool` received text other than");
    check("{{ [0, 2, [], none, key('no')] | map('bool') | list }}", "", "[false,true,false,false,false]", "");
    check("{{ 'on' if env('FLAG') else 'off' }}", "false", "on", "fromjson");
}

#[test]
fn maps_and_strings_have_the_common_methods() {
    let fixture = Fixture::new("template-methods", "");
    fixture.run("rumormill set app/a 1; rumormill set app/items 2");
    for (template, text) in [
        ("{% for name, value in keys('app/').items() %}{{ name }}={{ value }} {% endfor %}", "a=1 items=2 "),
        ("{{ keys('app/').keys() }} {{ keys('app/').values() }}", r#"["a","items"] ["1","2"]"#),
        (
            "{% set m = keys('app/') %}{{ m.get('a') }} {{ m.get('b', 3) }} {{ m.get('b') is none }}",
            "1 3 true",
        ),
        ("{{ 'a,b,c'.split(',', 1) }} {{ ' a  b'.split() }}", r#"["a","b,c"] ["a","b"]"#),
        ("{{ '-'.join('a\nb'.splitlines()) }} {{ 'aa'.replace('a', 'b', 1) }}", "a-b ba"),
        ("{{ ' a '.strip() }} {{ '/a/'.lstrip('/') }} {{ '/a/'.rstrip('/') }}", "a a/ /a"),
        ("{{ 'a'.upper() }} {{ 'A'.lower() }} {{ 'a b'.title() }} {{ 'a b'.capitalize() }}", "A a A B A b"),
        (
            "{{ 'ab'.startswith('a') }} {{ 'ab'.endswith('a') }} {{ 'ab'.endswith(('c', 'b')) }}",
            "true false true",
        ),
        ("{% macro m() %}own{% endmacro %}{{ {'items': m}.items() }}", "own"),
    ] {
        assert_eq!(render(&fixture, template), text, "{template}");
    }
    for (template, error) in [
        ("{{ 'a'.zfill(2) }}", "no method named zfill"),
        ("{{ key('no').split() }}", "undefined"),
        ("{{ 'a'.strip(key('no')) }}", "undefined"),
        ("{{ ','.join([key('no')]) }}", "undefined"),
        ("{{ {'a': 1}.get(key('no'), 2) }}", "undefined"),
    ] {
        fixture.write("t", template);
        fixture.fails("rumormill render t -", 2, error);
    }
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "second tier"]
fn template_that_needs_too_much_memory_fails_and_render_continues() {
    let fixture = Fixture::new("template-memory", "");
    fixture.run("rumormill set count 2 --value-json");
    // The list is small, because its items share one string. Only the filter expands it.
    fixture.write("t", "{{ (['x' * 1000000] * key('count')) | join | length }}");
    let _render = fixture.spawn("exec rumormill render t length");
    fixture.holds("length", "2000000");
    fixture.run("rumormill set count 4000 --value-json");
    fixture.wait_for_text("log", "needs too much memory");
    assert_eq!(fixture.read("length"), "2000000");
    fixture.run("rumormill set count 3 --value-json");
    fixture.holds("length", "3000000");

    // This exhausts the stack of the compiler.
    fixture.write("deep", &format!("{{{{ 1{} }}}}", "|e".repeat(400_000)));
    fixture.fails("rumormill render deep -", 2, "needs too much memory");
}

use super::{APPLY, SYNC, machine};
use crate::commands::fixture::Fixture;
use hyper::Method;
use rumormill_node::client::Client;
use serde_json::{Value, json};

const DIFF: &str = "rumormill deploy diff shop/conf src";

/// Makes git independent of the user's configuration.
const GIT: &str = "export GIT_CONFIG_GLOBAL=\"$PWD/gitconfig\" GIT_CONFIG_NOSYSTEM=1";

/// Returns a machine whose directory is a repository with one commit.
fn repository(name: &str) -> Fixture {
    let fixture = machine(name);
    fixture.write(
        "gitconfig",
        "[user]\nname = Test\nemail = test@example.invalid\n[protocol \"file\"]\nallow = always\n",
    );
    run(&fixture, "git init; git add src; git commit -m one");
    fixture
}

/// Returns both outputs of a script that must succeed.
#[track_caller]
fn run(fixture: &Fixture, script: &str) -> String {
    let output = fixture.run(&format!("{GIT}; set +e; (set -e; {script}) 2>&1; echo \"exit $?\""));
    let printed = output.strip_suffix("exit 0\n").unwrap_or_else(|| panic!("{script}: {output}"));
    printed.to_owned()
}

/// Returns the paths of a new bundle, and the warnings.
#[track_caller]
fn preview(fixture: &Fixture, flags: &str) -> (String, String) {
    let outcome = fixture.run(&format!(
        "{GIT}; {APPLY} --dry-run --json {flags} 2> warnings || {{ cat warnings >&2; false; }}"
    ));
    let outcome: Value = serde_json::from_str(&outcome).expect("JSON");
    let paths: Vec<_> =
        outcome["files"].as_array().expect("a list").iter().filter_map(Value::as_str).collect();
    (paths.join(" "), fixture.read("warnings"))
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in {text}");
}

fn stored_bundle(fixture: &Fixture) -> Value {
    fixture.node.request(&["get", "shop/conf"])["value"].clone()
}

#[test]
fn private_files_and_the_output_of_private_templates_are_for_their_owner() {
    let fixture = machine("private");
    fixture.run("cd src; mkdir bin; echo s3cret > tls.key; echo '{{ 1 + 1 }}' > db.key.j2; touch bin/run");
    fixture.run("chmod 600 src/tls.key; chmod 755 src/bin/run; chmod 644 src/conf src/db.key.j2");
    for command in [APPLY, DIFF] {
        fixture.fails(command, 2, r#"could read them: "tls.key"; pass --private"#);
    }
    fixture.fails("rumormill get shop/conf", 3, "does not exist");
    assert_eq!(preview(&fixture, "--public '*'").1, "");
    fixture.fails(
        &format!("{APPLY} --private '*.key' --private '*.kye'"),
        2,
        r#""*.kye" matches no regular file"#,
    );

    let private = "--private '*.key' --private bin/";
    assert_eq!(preview(&fixture, private).1, "");
    let _sync = fixture.spawn(SYNC);
    assert_contains(&run(&fixture, &format!("{APPLY} {private}")), "added    tls.key (private)");
    assert_eq!(stored_bundle(&fixture)["bundle"], 2);
    fixture.holds("live/db.key", "2\n");
    assert_eq!(
        fixture.run("ls -l live/bin/run live/conf live/db.key live/tls.key | cut -c-10 | xargs"),
        "-rwx------ -rw-r--r-- -rw------- -rw-------\n"
    );

    fixture.run(&format!("{DIFF} {private}"));
    fixture.fails(
        &format!("{DIFF} --public tls.key >&2"),
        4,
        "Marks of tls.key change from private to none\n",
    );
    fixture.fails(&format!("{APPLY} --force --private '*.key'"), 2, r#"no longer be private: "bin/run";"#);
    assert_eq!(preview(&fixture, "--force --private '*.key' --public bin/").0, "bin/run");
    fixture.write("src/tls.key", "other\n");
    let diff = fixture.run(&format!("{DIFF} {private} || [ $? = 4 ]"));
    assert_eq!(diff, "diff --git a/tls.key b/tls.key\nPrivate files a/tls.key and b/tls.key differ\n");

    fixture.run("ln -s ../tls.key src/bin/private.key");
    preview(&fixture, &format!("--force {private}"));
    fixture.run("ln -s conf src/link.key");
    fixture.fails(&format!("{APPLY} --force {private}"), 2, r#"but not the files: "conf";"#);
}

#[test]
fn file_in_a_private_directory_and_template_in_utf_16_are_refused() {
    let fixture = machine("private-directory");
    fixture.run("mkdir -m 700 src/secrets; mkdir src/secrets/tls; touch src/secrets/tls/key");
    fixture.fails(APPLY, 2, r#"could read them: "secrets/tls/key"; pass --private"#);
    preview(&fixture, "--private secrets/");
    fixture.write("src/a.j2", "{\0{\0 \x001\0 \0}\0}\0");
    fixture.fails(&format!("{APPLY} --private secrets/"), 2, "save it as UTF-8");
}

#[test]
fn literal_files_are_neither_checked_nor_rendered() {
    let fixture = machine("literal");
    fixture.run("cd src; mkdir role; echo '{% if' > role/a.j2; touch role/a; echo '{{ 1 + 1 }}' > b.j2");
    fixture.fails(&format!("{APPLY} --exclude role/a"), 2, "keep it unchanged with --literal");
    let _sync = fixture.spawn(SYNC);
    fixture.run(&format!("{APPLY} --literal role"));
    assert_eq!(stored_bundle(&fixture)["bundle"], 2);
    fixture.holds("live/role/a.j2", "{% if\n");
    assert_eq!(fixture.read("live/b"), "2\n");
    fixture.fails(&format!("{DIFF} --literal '*.j2' >&2"), 4, "Marks of b.j2 change from none to literal\n");

    fixture.run(&format!("{APPLY} --force --literal '*.j2' --exclude '*.j2'"));
    assert_eq!(stored_bundle(&fixture)["bundle"], 1);
}

#[tokio::test]
async fn archive_has_only_the_marks_that_its_request_lists() {
    let fixture = machine("http-marks");
    let archive = fixture.run("chmod 600 src/conf; COPYFILE_DISABLE=1 tar -C src -czf - conf | base64");
    let token = fixture.run("rumormill token --role write");
    let client = Client::new(&fixture.node.url).expect("a URL").with_token(token.trim()).expect("a token");
    let send = async |archive: &str, private: &[&str]| {
        let body = json!({"archive": archive, "service": "shop", "force": true, "private": private});
        client.send::<Value>(Method::POST, "deployments/shop/conf", Some(&body)).await
    };
    send(&archive, &[]).await.expect("a valid archive");
    let plain = stored_bundle(&fixture);
    assert_eq!(plain["bundle"], 1);
    assert_eq!(plain["digest"], "20c9382ac27fce61855ba2becf088e087407b672158d40f31fc4e8d2007482c0");

    let error = send(&archive, &["cnof"]).await.expect_err("the path is misspelt");
    assert_contains(&error.to_string(), r#""cnof": it is listed as private"#);
    send(&archive, &["conf"]).await.expect("a valid archive");
    let marked = stored_bundle(&fixture);
    assert_eq!(marked["bundle"], 2);

    send(marked["archive"].as_str().expect("a string"), &[]).await.expect("a valid archive");
    assert_eq!(stored_bundle(&fixture)["bundle"], 2);
    assert_eq!(stored_bundle(&fixture)["digest"], marked["digest"]);
}

#[test]
fn exclusions_use_the_syntax_of_ignore_rules() {
    let fixture = machine("exclude");
    fixture.run("cd src; mkdir docs sub; touch a.md docs/b sub/c.md sub/conf sub/docs; ln -s /etc outside");
    let flags = "--exclude '*.md' --exclude docs/ --exclude /conf --exclude outside";
    assert_eq!(preview(&fixture, flags).0, "sub/conf sub/docs");
    for pattern in ["", "#a", "!a"] {
        fixture.fails(&format!("{APPLY} --exclude '{pattern}'"), 2, "expected a pattern");
    }
}

#[test]
fn uncommitted_and_untracked_files_are_named_and_a_commit_omits_them() {
    let fixture = repository("dirty");
    fixture.write(".gitignore", "*.md\n");
    fixture.write("src/.gitattributes", "dos eol=crlf\n");
    run(&fixture, r"cd src; printf 'a\r\n' > dos; touch a.md gone run; chmod +x run; ln -s conf link; cd ..");
    run(&fixture, "git add --force .gitignore src; git commit -m two");
    for source in ["", "--commit HEAD"] {
        fixture.fails(&format!("{APPLY} {source}"), 2, r#"matches these tracked files: "a.md";"#);
        let expected = (".gitattributes conf dos gone link run".to_owned(), String::new());
        assert_eq!(preview(&fixture, &format!("{source} --exclude a.md")), expected);
    }
    run(&fixture, "git rm --quiet src/a.md; git commit --amend -m two");
    run(&fixture, APPLY);

    fixture.run("echo two > src/conf; touch src/.env; rm src/gone");
    let (_, warnings) = preview(&fixture, "--force");
    assert_contains(&warnings, r#"uncommitted changes: "conf", "gone";"#);
    assert_contains(&warnings, r#"untracked files: ".env";"#);
    assert!(!preview(&fixture, "--force --exclude .env").1.contains("untracked"));

    run(&fixture, &format!("{DIFF} --commit HEAD"));
    fixture.run("rm -r src");
    run(&fixture, &format!("{APPLY} --force --commit HEAD~"));
    assert_eq!(stored_bundle(&fixture)["revision"], fixture.run("git rev-parse HEAD~")[..12]);
    assert_eq!(preview(&fixture, "--force --commit HEAD --exclude '[d-l]*'").0, ".gitattributes run");
    fixture.fails(&format!("{APPLY} --commit nothing"), 2, r#"has no commit "nothing""#);
    fixture.fails(&format!("{APPLY} --commit=--all"), 2, "has no commit");
}

#[test]
fn incomplete_checkout_is_refused() {
    let fixture = repository("incomplete");
    run(&fixture, "git init rules; touch rules/deny; git -C rules add .; git -C rules commit -m rules");
    run(
        &fixture,
        "git submodule add \"$PWD/rules\" src/rules; mkdir src/more; touch src/more/a; git add src; git commit -m two",
    );
    let cases = [
        ("git submodule deinit --all", "git submodule update --init", "rules/", "rules/deny"),
        ("git sparse-checkout set --no-cone '/*' '!more'", "git sparse-checkout disable", "more/a", "more/a"),
    ];
    for (omit, complete, missing, lost) in cases {
        assert!(!run(&fixture, &format!("{APPLY} --force")).contains("warning"));
        run(&fixture, &format!("{DIFF} --commit HEAD; {omit}"));
        for command in [&format!("{APPLY} --force"), DIFF] {
            fixture.fails(command, 2, &format!("lacks these submodules or files: {missing:?};"));
        }
        assert_eq!(
            preview(&fixture, &format!("--force --exclude {missing}")),
            (lost.to_owned(), String::new())
        );
        run(&fixture, &format!("{APPLY} --force --allow-incomplete"));
        run(&fixture, complete);
    }
    run(&fixture, &format!("{APPLY} --force; git submodule deinit --all"));
    fixture.fails(&format!("{APPLY} --force --commit HEAD"), 2, r#"or files: "rules/";"#);
}

#[test]
fn file_is_omitted_if_either_reading_of_the_ignore_rules_matches() {
    let fixture = repository("ignore-rules");
    run(&fixture, "git init rules; touch rules/deny; git -C rules add .; git -C rules commit -m rules");
    run(
        &fixture,
        "git submodule add \"$PWD/rules\" src/rules; git commit -m two; git config core.ignorecase true",
    );
    fixture.write(".gitignore", "*.{key,pem}\n*.env\ndangling\\\n{unclosed\n");
    fixture.write("global", "secret\nconf\n");
    run(&fixture, "git config --global core.excludesFile \"$PWD/global\"");
    fixture.run("echo local > .git/modules/src/rules/info/exclude");
    fixture.run("cd src; touch a.key B.ENV kept secret rules/local '{unclosed'");
    let (paths, warnings) = preview(&fixture, "");
    assert_eq!(paths, "conf kept rules/deny");
    assert_contains(&warnings, r#"although git does not ignore them: "a.key";"#);
}

#[test]
fn directory_that_git_ignores_as_a_whole_is_deployed() {
    let fixture = machine("build-output");
    fixture.write(".gitignore", "src/\n");
    run(&fixture, "git init");
    assert_eq!(preview(&fixture, ""), ("conf".to_owned(), String::new()));
    fixture.write("src/.gitignore", "dangling\\\n");
    assert_eq!(preview(&fixture, "").0, ".gitignore conf");
    fixture.write("src/.gitignore", "{unclosed\n");
    fixture.fails(APPLY, 2, "{unclosed");
}

#[test]
fn link_that_git_has_written_as_text_stays_a_link() {
    let fixture = repository("text-links");
    run(&fixture, &format!("ln -s conf src/link; git add src; git commit -m two; {APPLY}"));
    run(&fixture, "git config core.symlinks false; rm src/link; git checkout src; test ! -L src/link");
    assert_eq!(run(&fixture, DIFF), "");
    run(&fixture, "git config core.symlinks true");
    fixture.fails(&format!("{DIFF} >&2"), 4, "deleted file mode 120000");
}

#[test]
fn renamed_private_file_is_neither_printed_nor_exposed_silently() {
    let fixture = machine("renamed-private");
    let private = "--private '*.key' --force";
    run(&fixture, &format!("echo other > src/a.key; echo s3cret > src/b.key; {APPLY} {private}"));
    assert_eq!(preview(&fixture, private).1, "");

    fixture.run("mv src/b.key src/b.pem");
    fixture.fails(&format!("{APPLY} {private}"), 2, r#"no longer be private: "b.pem""#);
    let diff = fixture.run(&format!("{DIFF} --private '*.key' || [ $? = 4 ]"));
    assert_contains(&diff, "b/b.pem differ");
    assert!(!diff.contains("s3cret"), "{diff}");
}

#[test]
fn pattern_without_effect_is_a_warning_and_lfs_pointer_is_refused() {
    let fixture = repository("no-effect");
    run(&fixture, "mkdir src/sub; touch src/sub/a src/b.j2; git add src; git commit -m two");
    for source in ["", "--commit HEAD"] {
        assert_eq!(preview(&fixture, &format!("{source} --exclude sub --literal b.j2")).1, "");
        let (_, warnings) = preview(&fixture, &format!("{source} --exclude node.yaml --literal b"));
        assert_contains(&warnings, r#"--exclude have no effect: "node.yaml""#);
        assert_contains(&warnings, r#"--literal have no effect: "b""#);
        assert_eq!(preview(&fixture, &format!("{source} --exclude ./sub/a")).0, "b.j2 conf");
        for pattern in [
            "src/sub",
            "./src/sub/a",
            "$PWD/src/sub/a",
            "'src/sub/*'",
            "sub/a/",
            "sub//a",
            "x,sub/a",
            "'~/src/sub/a'",
        ] {
            let command = format!("{GIT}; {APPLY} {source} --exclude {pattern}");
            fixture.fails(&command, 2, r#"does not match them: "sub/a""#);
        }
    }
    fixture.write("src/conf", "version https://git-lfs.github.com/spec/v1\n");
    fixture.fails(APPLY, 2, r#"Git LFS pointers: "conf""#);
    preview(&fixture, "--allow-incomplete");
}

#[test]
fn failure_of_git_and_an_exported_tree_without_its_submodule_are_refused() {
    let fixture = machine("git-fails");
    let apply = format!("{APPLY} --force");
    fixture.run("rm -rf .git; echo damaged > .git");
    fixture.fails(&apply, 2, "failed to check whether the checkout is complete");
    fixture.run(&format!("{apply} --allow-incomplete"));

    // The fixture's directory may be inside this project's repository.
    let tree = fixture.run("mktemp -d");
    let tree = tree.trim();
    fixture.run("mkdir -p 'src/my rules/nested'; touch 'src/my rules/nested/deny'");
    fixture.write(".gitmodules", "[submodule \"rules\"]\n\tpath = src/my rules\n");
    fixture.write("src/my rules/.gitmodules", "[submodule \"nested\"]\n\tpath = \"nested\"\n");
    let apply = format!("cd '{tree}'; {apply}");
    fixture.run(&format!("mv src .gitmodules '{tree}'; {apply}"));
    for (removed, missing) in [("nested/deny", "my rules/nested/"), ("nested .gitmodules", "my rules/")] {
        fixture.run(&format!("cd '{tree}/src/my rules'; rm -r {removed}"));
        fixture.fails(&apply, 2, &format!("lacks these submodules or files: {missing:?};"));
    }
    fixture.run(&format!("{apply} --allow-incomplete; rm -r '{tree}'"));
}

#[test]
fn missing_filter_is_refused_and_the_error_of_an_optional_one_is_shown() {
    let fixture = repository("filters");
    fixture.write(".gitattributes", "*.env filter=crypt\n");
    run(&fixture, "git config filter.crypt.clean 'tr a b'; git config filter.crypt.smudge 'tr b a'");
    run(&fixture, &format!("echo a > src/db.env; git add .gitattributes src; git commit -m two; {APPLY}"));
    assert_eq!(run(&fixture, &format!("{DIFF}; {DIFF} --commit HEAD")), "");

    run(&fixture, "git config filter.crypt.smudge 'echo locked >&2; false'");
    assert_contains(&preview(&fixture, "--force --commit HEAD").1, "warning: git: locked");
    run(&fixture, "git config --remove-section filter.crypt");
    for flags in ["--force", "--force --commit HEAD"] {
        fixture.fails(&format!("{APPLY} {flags}"), 2, r#"is not configured: "db.env";"#);
        preview(&fixture, &format!("{flags} --allow-incomplete"));
        assert_eq!(preview(&fixture, &format!("{flags} --exclude db.env")).1, "");
    }
}

#[test]
fn commit_is_read_by_few_processes_and_ignores_the_line_endings_of_the_user() {
    let fixture = repository("batch");
    fixture.write("src/.gitattributes", "dos eol=crlf\ntext text\n");
    fixture.run(r"cd src; printf 'a\r\n\r\n' > dos; echo a > text; printf '\0\n\377' > 'a b'; touch empty");
    fixture
        .run("cd src; for n in $(seq 30); do mkdir $n; echo $n > $n/.gitignore; ln -s ../conf $n/link; done");
    run(&fixture, &format!("git add src; git commit -m two; {APPLY}"));
    for setting in ["core.eol crlf", "core.autocrlf true"] {
        run(&fixture, &format!("git config {setting}; : > trace; GIT_TRACE=$PWD/trace {DIFF} --commit HEAD"));
        let processes = fixture.read("trace").matches("built-in: git").count();
        assert!((1..15).contains(&processes), "{processes}");
    }
    run(&fixture, "git clone --bare . bare");
    for directory in ["bare", ".git"] {
        run(&fixture, &format!("cd {directory}; {APPLY} --force --dry-run --commit HEAD"));
    }
}

#[test]
fn link_equals_its_deployed_form_in_any_spelling() {
    let fixture = machine("link-spelling");
    fixture.run("mkdir src/d; touch src/d/f");
    for (name, target) in ["d//f", "d/./f", "d/.", "d//", "./d", ".//d/./", "."].iter().enumerate() {
        fixture.run(&format!("ln -s {target} src/{name}"));
    }
    fixture.run(&format!("{APPLY}; {DIFF}"));
    fixture.fails(&format!("ln -s //d src/absolute; {DIFF}"), 2, "a link must be relative");
}

//! The values are those that Apache Kafka 4.4.0 gives.

use std::fs;

use super::*;

/// Resolves `value`; in all texts `@` stands for a directory with a few files.
fn resolved(value: &str, settings: &[(&str, &str)]) -> Result<String, String> {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().to_str().unwrap();
    for (name, text) in [
        ("in/a", "n=6\nn=7"),
        ("in/k", "v\n"),
        ("in/bad", "n=\\usecret"),
        ("inner/a", "n=8"),
    ] {
        let file = dir.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    std::os::unix::fs::symlink("../inner/a", dir.path().join("in/link")).unwrap();
    let mut properties = vec![
        Property::new("v", value.replace('@', root)),
        Property::new(CONFIG_PROVIDERS, "env,file,dir,other"),
    ];
    for (name, class) in [("env", "EnvVar"), ("file", "File"), ("dir", "Directory")] {
        let class = format!("{PACKAGE}{class}ConfigProvider");
        properties.push(Property::new(
            format!("config.providers.{name}.class"),
            class,
        ));
    }
    for (key, value) in settings {
        properties.push(Property::new(
            format!("config.providers.{key}"),
            value.replace('@', root),
        ));
    }
    let variables = |name: &str| match name {
        "T1" => Some("one".to_owned()),
        "T2" => Some("${env:T1}".to_owned()),
        _ => None,
    };
    match resolve_references(&mut properties, &variables) {
        Ok(()) => Ok(properties[0].value().replace(root, "@")),
        Err(error) => Err(error.to_string().replace(root, "@")),
    }
}

#[test]
fn references_are_replaced_once() {
    for (value, expected) in [
        ("a${env:T1}b${env::T1}", "aonebone"),
        ("${env:T2}", "${env:T1}"),
        ("${A}${env:T1}", "${A}one"),
        ("${file:@/in/a:n}", "7"),
        ("${dir:@/in:k}", "v\n"),
    ] {
        assert_eq!(resolved(value, &[]).as_deref(), Ok(expected));
    }
}

#[test]
fn a_reference_without_an_answer_stays() {
    for value in [
        "${env:NO}",
        "${other:x}",
        "${x:y}",
        "${a${env:T1}}",
        "${env:T1",
        "${file:n}",
        "${file:@/in/a:no}",
        "${dir:@/in:no}",
        "${dir:@/no:k}",
        "${dir:@:in/k}",
    ] {
        assert_eq!(resolved(value, &[]).as_deref(), Ok(value));
    }
}

#[test]
fn only_what_is_allowed_is_read() {
    let limits = [
        ("env.param.allowlist.pattern", "T|.1"),
        ("file.param.allowed.paths", "@/in"),
        ("dir.param.allowed.paths", "@/in"),
    ];
    let allowed = resolved("${env:T1}${file:@/in/a:n}${dir:@/in:k}", &limits);
    assert_eq!(allowed.as_deref(), Ok("one7v\n"));
    for value in [
        "${env:T2}",
        "${file:@/inner/a:n}",
        "${file:@/in/link:n}",
        "${file:@/in/../inner/a:n}",
        "${file:@/in/no:n}",
        "${dir:@/inner:a}",
        "${dir:@/in:../inner/a}",
        "${dir:@/in:@/inner/a}",
    ] {
        assert_eq!(resolved(value, &limits).as_deref(), Ok(value));
    }
}

#[test]
fn wrong_declarations_and_unreadable_files_are_refused() {
    for setting in [
        ("other.class", "no.Such"),
        ("env.param.allowlist.pattern", "a)|(b"),
        ("file.param.allowed.paths", "in"),
        ("dir.param.allowed.paths", "@/no"),
    ] {
        let error = resolved("x", &[setting]).unwrap_err();
        assert!(error.contains(setting.0), "{error}");
    }
    let error = |value| resolved(value, &[]).unwrap_err();
    assert!(error("${env:p:T1}").contains("without path"));
    assert!(error("${file:@/no:n}").contains("cannot read @/no: "));
    assert!(
        error("${file:@/in/bad:n}")
            .ends_with("for v: @/in/bad, line 1 has a bad escape or encoding")
    );
}

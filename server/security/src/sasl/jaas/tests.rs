use super::*;

/// The users of PLAIN at the listener `A`, by a file in which `PLAIN` stands for its module.
fn users_of(text: &[u8], options: &str) -> Result<Vec<String>, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let module = Mechanism::Plain.login_module().as_bytes();
    let words = text.split(|byte| *byte == b' ');
    let words = Vec::from_iter(words.map(|word| if word == b"PLAIN" { module } else { word }));
    std::fs::write(&file, words.join(&b' ')).unwrap();
    let java = SystemProperties::of_tool(|name| (name == "KAFKA_OPTS").then(|| options.to_owned()));
    let file = JaasFile::read(file.path(), &java).map_err(|error| error.reason)?;
    let entries = entries(
        Mechanism::Plain,
        &Settings::new(),
        file.entries_for_listener("A"),
    );
    let users = users(Mechanism::Plain, &entries.map_err(|error| error.reason)?);
    Ok(users
        .iter()
        .map(|(name, password)| format!("{name}:{password}"))
        .collect())
}

#[test]
fn a_system_property_is_replaced_or_named() {
    let text =
        br#"KafkaServer { PLAIN required user_a="${p}"; }; Client { M required x="${q}"; };"#;
    assert_eq!(users_of(text, "-Dp=1").unwrap(), ["a:1"]);
    assert!(
        users_of(text, "")
            .unwrap_err()
            .contains("property p is not set")
    );
    assert!(
        users_of(text, "-Dp=")
            .unwrap_err()
            .contains("${p} is empty")
    );
}

#[test]
fn a_comment_in_another_encoding_leaves_the_passwords_alone() {
    let text =
        b"a.KafkaServer { }; KafkaServer { PLAIN required user_a=\"\xc3\xa4\"; // ge\xe4ndert\n};";
    assert_eq!(users_of(text, "").unwrap(), ["a:ä"]);
}

#[test]
fn a_foreign_module_that_must_succeed_is_refused() {
    let beside = |module: &str| {
        let text = format!(
            "KafkaServer {{ PLAIN required user_a=x; {module}; PLAIN optional user_a=y; }};"
        );
        users_of(text.as_bytes(), "")
    };
    assert!(
        beside("com.acme.Ldap requisite")
            .unwrap_err()
            .contains("com.acme.Ldap")
    );
    assert_eq!(beside("com.acme.Ldap optional user_b=z").unwrap(), ["a:x"]);
}

#[test]
fn a_written_password_has_no_reference() {
    let text = JaasEntry::text(Mechanism::Plain, [("password", "${env:P}")]);
    assert!(!text.contains("${"));
    assert_eq!(
        JaasEntry::parse(&text).unwrap().option("password"),
        Some("${env:P}")
    );
}

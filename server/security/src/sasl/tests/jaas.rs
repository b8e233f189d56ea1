use super::*;

#[test]
fn entries_are_read_as_people_write_them() {
    let entry = JaasEntry::parse(
        "a.B$C Required /* why */ \\\n bare=x-1.y 'a b'='it\\'s\\t\\101' url = \"http://x;y\" // rest\r\n ;",
    )
    .unwrap();
    assert_eq!(entry.module(), "a.B$C");
    let options: Vec<_> = entry.options_with("").collect();
    assert_eq!(
        options,
        [("a b", "it's\tA"), ("bare", "x-1.y"), ("url", "http://x;y")]
    );
}

#[test]
fn a_written_entry_is_read_back() {
    let (key, value) = ("user_é@b c", "\"\\\n\r; //");
    let entry = JaasEntry::parse(&JaasEntry::text(Mechanism::Plain, [(key, value)])).unwrap();
    assert_eq!(entry.option(key), Some(value));
    assert!(!format!("{entry:?}").contains("user_"));
}

#[test]
fn a_mistake_is_named_without_any_of_the_text() {
    for (text, expected) in [
        ("M required password=\"s3cret\"", "semicolon (character 29)"),
        ("M required password=\"s3cret;", "quote is not closed"),
        ("M required password=a s3cret;", "key=\"value\""),
        ("M required password=a@s3cret;", "needs quotes"),
        ("M required password=“s3cret”;", "typographic"),
        ("M s3cret;", "the word required"),
        ("M required; s3cret required;", "only one"),
    ] {
        let error = JaasEntry::parse(text).unwrap_err().to_string();
        assert!(error.starts_with("sasl.jaas.config: "), "{error}");
        assert!(
            error.contains(expected) && !error.contains("s3cret"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_listener_has_its_own_section_or_the_common_one() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("jaas.conf");
    let plain = Mechanism::Plain.login_module();
    let text = format!(
        "\u{feff}KafkaServer {{\r\n Krb5LoginModule required;\r\n {plain} required user_a=\"1\";\r\n}};\r\n\
         inner.KafkaServer {{ {plain} required user_b=\"1\"; }};\r\n\
         KafkaClient {{ {plain} required username=a password=\"1\"; }}"
    );
    std::fs::write(&path, text).unwrap();
    let path_in = |kafka_opts: &str| {
        let variable = |name: &str| (name == "KAFKA_OPTS").then(|| kafka_opts.to_owned());
        JaasFile::named_by(&highwater_host::java::SystemProperties::of_tool(variable))
    };
    let opts = format!(
        "-Dx=y -Djava.security.auth.login.config={} -ea",
        path.display()
    );
    let java = highwater_host::java::SystemProperties::of_process();
    let file = JaasFile::read(&path_in(&opts).unwrap(), &java).unwrap();
    let none = Settings::new();
    let client = ClientLogin::new(Mechanism::Plain, &none, file.entries_for_client()).unwrap();
    let own_entry = with_entry(Mechanism::Plain, &[("user_a", "2")]);
    for (listener, settings, expected) in [
        ("OUTER", &none, Ok("User:a")),
        ("INNER", &none, Err("unknown user for this mechanism")),
        ("OUTER", &own_entry, Err("wrong password")),
    ] {
        let section = file.entries_for_listener(listener);
        let server = ServerMechanism::new(Mechanism::Plain, settings, section).unwrap();
        let (step, _) = log_in(&client, &server, &NoCredentials).await;
        assert_eq!(outcome(&step), expected);
    }
    assert_eq!(path_in("-Xmx1G"), None);
}

#[test]
fn what_is_not_built_in_is_refused_by_name() {
    let refusal = |mechanism, entries: &[(&str, &str)]| {
        let made = ServerMechanism::new(mechanism, &settings(entries), None);
        made.unwrap_err().to_string()
    };
    let module = [("sasl.jaas.config", "com.acme.LdapLoginModule required;")];
    assert!(refusal(Mechanism::ScramSha256, &module).contains("com.acme.LdapLoginModule"));
    let handler = "com.acme.PlainServerCallbackHandler";
    let entries = [("sasl.server.callback.handler.class", handler)];
    assert!(refusal(Mechanism::Plain, &entries).contains(handler));
    assert!(refusal(Mechanism::Plain, &[]).contains("PlainLoginModule"));
    assert!(refusal(Mechanism::OAuthBearer, &[]).contains("would accept unsigned tokens"));
    assert!(
        Mechanism::parse("GSSAPI")
            .unwrap_err()
            .contains("SCRAM-SHA-256")
    );
}

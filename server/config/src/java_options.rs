//! What the options for Java ask of security: each such system property takes effect, or is refused by its name.

use std::path::Path;

use highwater_host::java::SystemProperties;
use highwater_security::sasl::{JaasFile, Mechanism, Settings};

use crate::properties::read_properties_file;
use crate::providers::CONFIG_PROVIDERS;
use crate::security::JAAS_FILE;

const SECURITY_FILE: &str = "java.security.properties";
const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
const URL_KEYS: [&str; 2] = [
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.oauthbearer.token.endpoint.url",
];

/// What `jdk.tls.disabledAlgorithms` and its kin may name, without blanks, because no connection here uses it. The
/// lists that Java 17 ships with are among them.
const NEVER_USED: &str = "SSLv2Hello SSLv2 SSLv3 TLSv1 TLSv1.1 DTLSv1.0 RC4 RC4_40 RC4_128 DES DES_CBC DES40_CBC DESede \
    3DES_EDE_CBC CBC anon NULL MD2 MD5 MD5withRSA DH DHE DSA ECDH TLS_RSA_* RSAkeySize<1024 ECkeySize<224 ECkeySize<256 \
    SHA1jdkCA&usageTLSServer SHA1usageSignedJAR&denyAfter2019-01-01 includejdk.disabled.namedCurves";

/// The keys that system properties give a default; `side` is `server` or `client`.
pub fn java_defaults(properties: &SystemProperties, side: &str) -> Vec<(String, String)> {
    let of_tls = [
        ("ssl.enabled.protocols", "protocols"),
        ("ssl.cipher.suites", "cipherSuites"),
    ];
    let of_tls = of_tls.into_iter().filter_map(|(key, name)| {
        let value = properties.get(&format!("jdk.tls.{side}.{name}"))?;
        Some((key.to_owned(), value.trim_matches('"').to_owned()))
    });
    let jaas_file = JaasFile::named_by(properties);
    let jaas_file = jaas_file.map(|path| (JAAS_FILE.to_owned(), path.display().to_string()));
    of_tls.chain(jaas_file).collect()
}

/// Refuses the system properties that restrict what a node or tool with these `settings` and `logins` does, unless the
/// restriction holds.
///
/// # Errors
/// A sentence with the variable and the property.
pub fn check_java_options(
    properties: &SystemProperties,
    settings: &Settings,
    has_tls: bool,
    logins: &[(Mechanism, &Settings)],
) -> Result<(), String> {
    let is_secure = has_tls || !logins.is_empty();
    if let Some(error) = properties.unreadable().filter(|_| is_secure) {
        return Err(error.to_owned());
    }
    let has_https = |(_, settings): &(Mechanism, &Settings)| {
        let mut urls = URL_KEYS.iter().filter_map(|key| settings.get(*key));
        urls.any(|url| url.starts_with("https:"))
    };
    let has_tls = has_tls || logins.iter().any(has_https);
    for (name, value, variable) in properties.given() {
        let refusal = match name {
            SECURITY_FILE if has_tls => of_security_file(properties, value),
            _ if has_tls => of_tls(name, value),
            _ => None,
        };
        if let Some(reason) = refusal.or_else(|| of_kafka(name, value, settings, logins)) {
            return Err(format!("{variable}: -D{name}: {reason}"));
        }
    }
    Ok(())
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    let items = list.split(',').map(str::trim);
    items.filter(|item| !item.is_empty())
}

/// Why a system property or security property of Java's TLS cannot be honoured.
fn of_tls(name: &str, value: &str) -> Option<String> {
    let is_on = value.trim().eq_ignore_ascii_case("true");
    let reason = match name {
        "com.sun.net.ssl.checkRevocation" | "com.sun.security.enableCRLDP" | "ocsp.enable"
            if is_on =>
        {
            "Highwater does not check certificate revocation; remove this property, and block a certificate \
             with an ACL or by replacing the CA"
        }
        "com.redhat.fips" | "org.bouncycastle.fips.approved_only" if is_on => {
            "Highwater has no FIPS mode; remove this property"
        }
        "jdk.tls.namedGroups"
        | "jdk.tls.server.SignatureSchemes"
        | "jdk.tls.client.SignatureSchemes"
        | "jdk.disabled.namedCurves"
            if !value.trim().is_empty() =>
        {
            "Highwater's TLS curves and signature schemes are not configurable; remove this property"
        }
        "jdk.tls.disabledAlgorithms" | "jdk.certpath.disabledAlgorithms" => {
            let is_unused = |item: &str| {
                let subject = item.split_whitespace().next().unwrap_or_default();
                let whole = item.replace(' ', "");
                let mut unused = NEVER_USED.split_whitespace();
                unused.any(|it| it.eq_ignore_ascii_case(subject) || it.eq_ignore_ascii_case(&whole))
            };
            let item = items(value).find(|item| !is_unused(item))?;
            return Some(format!(
                "{item} cannot be disabled this way; use ssl.enabled.protocols and ssl.cipher.suites"
            ));
        }
        _ => return None,
    };
    Some(reason.to_owned())
}

fn of_security_file(properties: &SystemProperties, value: &str) -> Option<String> {
    let path = properties.expand(value.trim_start_matches('=')).ok()?;
    let path = Path::new(path.strip_prefix("file:").unwrap_or(&path));
    // Java 17 passes over a file that is not there.
    if matches!(path.try_exists(), Ok(false)) {
        return None;
    }
    match read_properties_file(path, &[]) {
        Ok(entries) => entries.iter().find_map(|entry| {
            let reason = of_tls(&entry.key, &entry.written)?;
            Some(format!("{} in {}: {reason}", entry.key, path.display()))
        }),
        Err(error) => Some(error.to_string()),
    }
}

/// Why the settings break one of Kafka's own lists of what is allowed.
fn of_kafka(
    name: &str,
    value: &str,
    settings: &Settings,
    logins: &[(Mechanism, &Settings)],
) -> Option<String> {
    let is_listed = |wanted: &str| items(value).any(|item| item == wanted);
    let mut modules = logins.iter().map(|(mechanism, _)| mechanism.login_module());
    let refused = match name {
        "java.security.manager" if !["allow", "disallow"].contains(&value) => {
            return Some(
                "Highwater cannot enforce a Java security policy; remove this property".to_owned(),
            );
        }
        "org.apache.kafka.disallowed.login.modules" => modules.find(|it| is_listed(it))?,
        "org.apache.kafka.allowed.login.modules" => modules.find(|it| !is_listed(it))?,
        "org.apache.kafka.automatic.config.providers" if !value.is_empty() => {
            items(settings.get(CONFIG_PROVIDERS)?)
                .filter_map(|name| settings.get(&format!("{CONFIG_PROVIDERS}.{name}.class")))
                .map(|class| class.trim())
                .find(|class| !is_listed(class))?
        }
        ALLOWED_URLS => (logins.iter())
            .filter(|(mechanism, _)| *mechanism == Mechanism::OAuthBearer)
            .flat_map(|(_, settings)| URL_KEYS.map(|key| (key, settings.get(key))))
            .find(|(_, url)| url.is_some_and(|url| !url.is_empty() && !is_listed(url)))
            .map(|(key, _)| key)?,
        _ => return None,
    };
    Some(format!("this property does not allow {refused}"))
}

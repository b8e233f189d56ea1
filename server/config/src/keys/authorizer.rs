//! Keys: the authorizer.

use crate::key::ConfigKey;
use crate::value::ConfigType::{List, Text};

pub(super) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("authorizer.class.name", Text, Some("")).doc(
        "`org.apache.kafka.metadata.authorizer.StandardAuthorizer` checks every request against the ACLs; set it on \
         brokers and controllers. Empty: everybody may do everything. Other classes are refused.",
    ),
    ConfigKey::new("super.users", Text, Some("")).doc(
        "Principals that may do everything, separated by semicolons: `User:admin;User:CN=broker`. Those of the brokers \
         and controllers belong here.",
    ),
    ConfigKey::new("allow.everyone.if.no.acl.found", Text, Some("false"))
        .doc("`true` lets everybody use a resource that no ACL names."),
    ConfigKey::new("early.start.listeners", List, None).doc(
        "Controller listeners that serve super users before the ACLs are loaded; by default all. A broker's listeners \
         always open after that.",
    ),
];

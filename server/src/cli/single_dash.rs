//! Kafka's tools take `-topic` for `--topic`, and scripts rely on it.

use std::ffi::OsString;

/// Gives the tool's long options their second dash. The value of an option is left alone.
pub(super) fn complete(tool: &clap::Command, arguments: &mut [OsString]) {
    let mut is_value = false;
    for argument in arguments {
        if std::mem::take(&mut is_value) {
            continue;
        }
        let Some(text) = argument.to_str().and_then(|text| text.strip_prefix('-')) else {
            continue;
        };
        let text = text.strip_prefix('-').unwrap_or(text);
        let name = text.split_once('=').map_or(text, |(name, _)| name);
        if let Some(option) = tool
            .get_arguments()
            .find(|option| option.get_long() == Some(name))
        {
            is_value = name == text && option.is_allow_hyphen_values_set();
            *argument = format!("--{text}").into();
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::{Arg, ArgAction, Command};

    use super::*;

    #[test]
    fn options_get_a_second_dash_and_values_do_not() {
        let tool = Command::new("topics")
            .arg(Arg::new("topic").long("topic").allow_hyphen_values(true))
            .arg(Arg::new("list").long("list").action(ArgAction::SetTrue));
        let mut arguments = ["-topic=a", "-list", "-topic", "-list", "-h"].map(OsString::from);
        complete(&tool, &mut arguments);
        assert_eq!(arguments, ["--topic=a", "--list", "--topic", "-list", "-h"]);
    }
}

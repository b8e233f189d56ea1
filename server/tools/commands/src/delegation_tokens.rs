//! `delegation-tokens`: create, renew, expire and describe delegation tokens (KIP-48).

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context as _, Error, Result};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use bytes::Bytes;
use clap::Args;
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_config::Secret;
use highwater_tool_basics::cluster_options::connect;
use highwater_tool_basics::date::DateFormat;
use highwater_tool_basics::options::{Given, only_action};
use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;
use kafka_protocol::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
use kafka_protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use kafka_protocol::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};
use kafka_protocol::protocol::StrBytes;

use crate::principal::split_principal;
use crate::table::Table;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct DelegationTokensArguments {
    #[command(flatten)]
    given: Given,

    /// Bootstrap brokers to connect to; the other brokers are discovered automatically
    #[arg(long, value_name = "HOST:PORT,...")]
    bootstrap_server: String,

    /// Client properties file; it must configure authentication by SASL or a client certificate
    #[arg(long, value_name = "FILE")]
    command_config: PathBuf,

    /// Create a token; needs --max-life-time-period
    #[arg(long, help_heading = "Action")]
    create: bool,

    /// Renew a token; needs --hmac and --renew-time-period
    #[arg(long, help_heading = "Action")]
    renew: bool,

    /// Expire a token; needs --hmac and --expiry-time-period
    #[arg(long, help_heading = "Action")]
    expire: bool,

    /// Print the tokens that you have permission to describe
    #[arg(long, help_heading = "Action")]
    describe: bool,

    /// Owner of the token, such as User:alice [default: your own principal]; with --describe, show only the tokens of
    /// these owners
    #[arg(long, value_name = "PRINCIPAL")]
    owner_principal: Vec<String>,

    /// Principal that may renew and expire the token, in addition to its owner
    #[arg(long, value_name = "PRINCIPAL")]
    renewer_principal: Vec<String>,

    /// Maximum lifetime of the token in milliseconds; -1 for delegation.token.max.lifetime.ms
    #[arg(long, value_name = "MS")]
    max_life_time_period: Option<i64>,

    /// Milliseconds from now for which the renewed token is valid; -1 for delegation.token.expiry.time.ms
    #[arg(long, value_name = "MS")]
    renew_time_period: Option<i64>,

    /// Milliseconds from now until the token expires; -1 removes the token immediately
    #[arg(long, value_name = "MS")]
    expiry_time_period: Option<i64>,

    /// The token's HMAC, as --create has printed it
    #[arg(long, value_name = "BASE64")]
    hmac: Option<Secret>,
}

#[derive(Clone, Copy)]
enum Action {
    Create,
    Renew,
    Expire,
    Describe,
}

impl DelegationTokensArguments {
    fn action(&self) -> Result<Action> {
        const LIFE: &str = "max-life-time-period";
        const RENEWAL: &str = "renew-time-period";
        const EXPIRY: &str = "expiry-time-period";
        const OWNER: &str = "owner-principal";
        const RENEWER: &str = "renewer-principal";
        let actions = [
            (self.create, ("create", Action::Create)),
            (self.renew, ("renew", Action::Renew)),
            (self.expire, ("expire", Action::Expire)),
            (self.describe, ("describe", Action::Describe)),
        ];
        let (name, action) = only_action(&actions, "--create, --renew, --expire or --describe")?;
        let (needed, excluded): (&[&str], &[&str]) = match action {
            Action::Create => (&[LIFE], &["hmac", RENEWAL, EXPIRY]),
            Action::Renew => (&["hmac", RENEWAL], &[RENEWER, LIFE, EXPIRY, OWNER]),
            Action::Expire => (&["hmac", EXPIRY], &[LIFE, RENEWAL, OWNER]),
            Action::Describe => (&[], &[RENEWAL, LIFE, "hmac", EXPIRY]),
        };
        needed.iter().try_for_each(|it| self.given.require(it))?;
        self.given.exclude(name, excluded).map(|()| action)
    }

    /// The value of the action's time period option, in milliseconds.
    fn period(&self) -> i64 {
        let period = self.max_life_time_period.or(self.renew_time_period);
        period.or(self.expiry_time_period).unwrap_or_default()
    }

    fn hmac(&self) -> Result<Bytes> {
        let text = self.hmac.as_ref().map_or("", Secret::expose);
        let bytes = STANDARD_NO_PAD.decode(text.trim().trim_end_matches('='));
        Ok(bytes.ok().context("--hmac is not base64")?.into())
    }
}

pub(super) async fn run(arguments: DelegationTokensArguments, out: &mut dyn Write) -> Result<()> {
    let action = arguments.action()?;
    let (hmac, period) = (arguments.hmac()?, arguments.period());
    let owners = principals(&arguments.owner_principal)?;
    let renewers = principals(&arguments.renewer_principal)?;
    let file = Some(arguments.command_config.as_path());
    let cluster = connect(&arguments.bootstrap_server, file, &[])?;
    let (verb, error_code, expiry) = match action {
        Action::Create => return create(&cluster, owners.first(), &renewers, period, out).await,
        Action::Describe => return describe(&cluster, &owners, out).await,
        Action::Renew => {
            writeln!(
                out,
                "Calling renew token operation with hmac :[hidden] , renew-time-period :{period}"
            )?;
            let request = RenewDelegationTokenRequest::default()
                .with_hmac(hmac)
                .with_renew_period_ms(period);
            let response = cluster.call_any("renewDelegationToken", &request).await?;
            ("renew", response.error_code, response.expiry_timestamp_ms)
        }
        Action::Expire => {
            writeln!(
                out,
                "Calling expire token operation with hmac :[hidden] , expire-time-period :{period}"
            )?;
            let request = ExpireDelegationTokenRequest::default()
                .with_hmac(hmac)
                .with_expiry_time_period_ms(period);
            let response = cluster.call_any("expireDelegationToken", &request).await?;
            ("expire", response.error_code, response.expiry_timestamp_ms)
        }
    };
    KafkaError::check(error_code, None)?;
    Ok(writeln!(
        out,
        "Completed {verb} operation. New expiry date : {}",
        dates()?.format(expiry)
    )?)
}

/// A principal's type and name.
type Principal = (StrBytes, StrBytes);

fn principals(texts: &[String]) -> Result<Vec<Principal>> {
    let owned = |(kind, name): (&str, &str)| (kind.to_owned().into(), name.to_owned().into());
    texts
        .iter()
        .map(|text| split_principal(text).map(owned))
        .collect()
}

/// Formats principals as Java prints a list.
fn listed<'a>(principals: impl Iterator<Item = (&'a StrBytes, &'a StrBytes)>) -> String {
    let texts = principals.map(|(kind, name)| format!("{kind}:{name}"));
    format!("[{}]", Vec::from_iter(texts).join(", "))
}

fn dates() -> Result<DateFormat> {
    DateFormat::parse("yyyy-MM-dd'T'HH:mm").map_err(Error::msg)
}

async fn create(
    cluster: &Cluster,
    owner: Option<&Principal>,
    renewers: &[Principal],
    period: i64,
    out: &mut dyn Write,
) -> Result<()> {
    let list = listed(renewers.iter().map(|(kind, name)| (kind, name)));
    writeln!(
        out,
        "Calling create token operation with renewers :{list} , max-life-time-period :{period}"
    )?;
    let asked = renewers.iter().cloned();
    let asked = asked.map(|(kind, name)| {
        CreatableRenewers::default()
            .with_principal_type(kind)
            .with_principal_name(name)
    });
    let mut request = CreateDelegationTokenRequest::default()
        .with_renewers(asked.collect())
        .with_max_lifetime_ms(period);
    if let Some((kind, name)) = owner.cloned() {
        (request.owner_principal_type, request.owner_principal_name) = (Some(kind), Some(name));
    }
    let created = cluster.call_any("createDelegationToken", &request).await?;
    KafkaError::check(created.error_code, None)?;
    writeln!(
        out,
        "Created delegation token with tokenId : {}",
        created.token_id
    )?;
    let renewers = renewers.iter().cloned().map(|(kind, name)| {
        DescribedDelegationTokenRenewer::default()
            .with_principal_type(kind)
            .with_principal_name(name)
    });
    let token = DescribedDelegationToken::default()
        .with_token_id(created.token_id)
        .with_hmac(created.hmac)
        .with_principal_type(created.principal_type)
        .with_principal_name(created.principal_name)
        .with_token_requester_principal_type(created.token_requester_principal_type)
        .with_token_requester_principal_name(created.token_requester_principal_name)
        .with_renewers(renewers.collect())
        .with_issue_timestamp(created.issue_timestamp_ms)
        .with_expiry_timestamp(created.expiry_timestamp_ms)
        .with_max_timestamp(created.max_timestamp_ms);
    print(&[token], out)
}

async fn describe(cluster: &Cluster, owners: &[Principal], out: &mut dyn Write) -> Result<()> {
    match owners {
        [] => writeln!(out, "Calling describe token operation for current user.")?,
        _ => {
            let list = listed(owners.iter().map(|(kind, name)| (kind, name)));
            writeln!(out, "Calling describe token operation for owners: {list}")?;
        }
    }
    let asked = owners.iter().cloned().map(|(kind, name)| {
        DescribeDelegationTokenOwner::default()
            .with_principal_type(kind)
            .with_principal_name(name)
    });
    // An empty list would select no token.
    let request = DescribeDelegationTokenRequest::default()
        .with_owners((!owners.is_empty()).then(|| asked.collect()));
    let response = cluster
        .call_any("describeDelegationToken", &request)
        .await?;
    KafkaError::check(response.error_code, None)?;
    write!(out, "Total number of tokens : {}", response.tokens.len())?;
    print(&response.tokens, out)
}

fn print(tokens: &[DescribedDelegationToken], out: &mut dyn Write) -> Result<()> {
    let dates = dates()?;
    let mut table = Table::new(tokens);
    table.fixed("TOKENID", 15, |token| &token.token_id);
    table.fixed("HMAC", 30, |token| STANDARD.encode(&token.hmac));
    table.fixed("OWNER", 15, |token| {
        format!("{}:{}", token.principal_type, token.principal_name)
    });
    table.fixed("REQUESTER", 15, |token| {
        let kind = &token.token_requester_principal_type;
        format!("{kind}:{}", token.token_requester_principal_name)
    });
    table.fixed("RENEWERS", 25, |token| {
        let renewers = token.renewers.iter();
        listed(renewers.map(|one| (&one.principal_type, &one.principal_name)))
    });
    table.fixed("ISSUEDATE", 15, |token| dates.format(token.issue_timestamp));
    table.fixed("EXPIRYDATE", 15, |it| dates.format(it.expiry_timestamp));
    table.fixed("MAXDATE", 15, |token| dates.format(token.max_timestamp));
    Ok(write!(out, "{}", table.text("\n", "\n"))?)
}

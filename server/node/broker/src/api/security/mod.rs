//! ACLs, client quotas, SCRAM credentials and delegation tokens: a file for each, with the APIs that describe and change it.

mod acls;
mod client_quotas;
mod delegation_tokens;
mod scram_credentials;
mod scram_objections;

use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Broker {
        query DescribeClientQuotas(DescribeClientQuotasRequest) => client_quotas::describe;
    }
    on Both {
        query DescribeAcls(DescribeAclsRequest) => acls::describe;
        forwarded CreateAcls(CreateAclsRequest) => acls::create;
        forwarded DeleteAcls(DeleteAclsRequest) => acls::delete;
        forwarded AlterClientQuotas(AlterClientQuotasRequest) => client_quotas::alter;
        query DescribeUserScramCredentials(DescribeUserScramCredentialsRequest) => scram_credentials::describe;
        screened AlterUserScramCredentials(AlterUserScramCredentialsRequest) => scram_credentials::alter;
        forwarded CreateDelegationToken(CreateDelegationTokenRequest) => delegation_tokens::create;
        forwarded RenewDelegationToken(RenewDelegationTokenRequest) => delegation_tokens::renew;
        forwarded ExpireDelegationToken(ExpireDelegationTokenRequest) => delegation_tokens::expire;
        query DescribeDelegationToken(DescribeDelegationTokenRequest) => delegation_tokens::describe;
    }
};

//! Finds out what the feature level of a directory allows.
//!
//! The feature level says which attributes and commands the cluster has enabled.

use quorid_api::{Client, Draft, Error as ApiError, NewAccount, Reason};
use quorid_directory::{AttributeNumber, Schema};

use crate::{Result, model::names::single_value};

/// Whether users can have a built-in attribute, of which `value` is a valid example. Uses a dry
/// run, because not every client may read the feature level.
pub(crate) async fn supports(
    client: &Client,
    schema: &Schema,
    attribute: AttributeNumber,
    value: &str,
) -> Result<bool> {
    let sample = NewAccount {
        login_name: "sample".to_owned(),
        real_name: "Sample".to_owned(),
        attributes: vec![single_value(&schema.name(attribute).name, value)],
        ..NewAccount::default()
    };
    // A draft collects the changes of a dry run for its later requests. Use an empty one, so that
    // the sample stays out of the caller's.
    accepts(&client.dry_run().drafting(&Draft::default()), sample).await
}

/// Whether the feature level has the attributes of a sample account. Ignores other rejections: the
/// plan will hit them again and explain them.
pub(crate) async fn accepts(dry_run: &Client, sample: NewAccount) -> Result<bool> {
    match dry_run.create_account(sample).await {
        Err(ApiError::Rejected(why)) => {
            Ok(![Reason::FeatureLevel, Reason::UnknownAttribute].contains(&why.reason))
        }
        created => Ok(created.map(|_| true)?),
    }
}

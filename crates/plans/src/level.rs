//! Finds out what the feature level of a directory allows.

use quorid_api::{Attribute, Client, Draft, Error as ApiError, NewAccount, Reason};
use quorid_directory::{AttributeNumber, Schema};

use crate::Result;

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
        attributes: vec![Attribute {
            name: schema.name(attribute).name.into_owned(),
            values: vec![value.to_owned()],
        }],
        ..NewAccount::default()
    };
    // The sample must stay out of the draft of the caller's own dry run.
    let client = client.dry_run().drafting(&Draft::default());
    match client.create_account(sample).await {
        Err(ApiError::Rejected(why)) => {
            Ok(![Reason::FeatureLevel, Reason::UnknownAttribute].contains(&why.reason))
        }
        created => Ok(created.map(|_| true)?),
    }
}

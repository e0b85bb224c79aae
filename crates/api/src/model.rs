//! Calls about the schema: the attributes of accounts and groups.

use uuid::Uuid;

use crate::{
    Client, Error, Read,
    client::request_id,
    proto::{AddAttributeRequest, AttributeDefinition, ListAttributesRequest},
};

/// An attribute to add to the schema. The server assigns its number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewAttribute {
    /// Definition of the new attribute. The server sets the fields `number` and `bytes_max`.
    pub attribute: AttributeDefinition,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one.
    pub request_id: Option<Uuid>,
}

impl Client {
    /// Returns all attributes: the built-in ones and those that admins have added.
    pub async fn list_attributes(&self, read: Read) -> Result<Vec<AttributeDefinition>, Error> {
        let request = ListAttributesRequest {
            read: Some(self.read_options(read)),
        };
        Ok(self.read(read, request).await?.attributes)
    }

    /// Returns the cluster's feature level. `None` if the server is too old to tell, which means
    /// that the level is at most 15.
    pub async fn feature_level(&self, read: Read) -> Result<Option<u32>, Error> {
        let request = ListAttributesRequest {
            read: Some(self.read_options(read)),
        };
        let level = self.read(read, request).await?.feature_level;
        Ok((level != 0).then_some(level))
    }

    /// Adds an attribute to the schema and returns it with the number that the server assigned.
    pub async fn add_attribute(&self, new: NewAttribute) -> Result<AttributeDefinition, Error> {
        let request = AddAttributeRequest {
            attribute: Some(new.attribute),
            request_id: request_id(new.request_id),
        };
        self.write(request).await
    }
}

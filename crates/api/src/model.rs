//! Calls about the schema: the attributes of accounts and groups.

use crate::{
    Client, Error, Read,
    proto::{AttributeDefinition, ListAttributesRequest},
};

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
}

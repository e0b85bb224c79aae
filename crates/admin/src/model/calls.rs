//! gRPC service `quorid.v1.Schema`.

use quorid_api::proto::{
    AddAttributeRequest, AttributeDefinition, ListAttributesRequest, ListAttributesResponse,
};

use crate::{
    call::{Call, CallResult},
    convert,
};

impl Call<'_> {
    pub(crate) async fn list_attributes(
        self,
        request: ListAttributesRequest,
    ) -> CallResult<ListAttributesResponse> {
        let consistency = convert::consistency(request.read)?;
        let found = self
            .service
            .objects()
            .attributes(self.caller, consistency)
            .await?;
        Ok(found.map(|(schema, level)| ListAttributesResponse {
            attributes: schema
                .rows()
                .iter()
                .map(|row| AttributeDefinition {
                    shadowed: schema.is_shadowed(&row.name),
                    ..convert::attribute_row(row)
                })
                .collect(),
            feature_level: level.0,
        }))
    }

    pub(crate) async fn add_attribute(
        self,
        request: AddAttributeRequest,
    ) -> CallResult<AttributeDefinition> {
        let definition = convert::definition(request.attribute.unwrap_or_default())?;
        let id = convert::request_id(&request.request_id)?;
        let added = self
            .service
            .objects()
            .add_attribute(self.caller, definition, id);
        Ok(added.await?.map(|row| convert::attribute_row(&row)))
    }
}

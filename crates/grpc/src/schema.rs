//! gRPC service `quorid.v1.Schema`.

use quorid_api::proto::{
    AddAttributeRequest, AttributeDefinition, ListAttributesRequest, ListAttributesResponse,
};

use super::{
    call::{GrpcCall, GrpcResult},
    convert,
};

impl GrpcCall<'_> {
    pub(super) async fn list_attributes(
        self,
        request: ListAttributesRequest,
    ) -> GrpcResult<ListAttributesResponse> {
        let consistency = convert::consistency(request.read)?;
        let found = self
            .service
            .objects()
            .attributes(self.caller, consistency)
            .await?;
        Ok(found.map(|schema| ListAttributesResponse {
            attributes: schema.rows().iter().map(convert::attribute_row).collect(),
        }))
    }

    pub(super) async fn add_attribute(
        self,
        request: AddAttributeRequest,
    ) -> GrpcResult<AttributeDefinition> {
        let definition = convert::definition(request.attribute.unwrap_or_default())?;
        let id = convert::request_id(&request.request_id)?;
        let added = self
            .service
            .objects()
            .add_attribute(self.caller, definition, id);
        Ok(added.await?.map(|row| convert::attribute_row(&row)))
    }
}

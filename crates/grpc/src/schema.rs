//! gRPC service `quorid.v1.Schema`.

use quorid_api::proto::{
    AddAttributeRequest, AttributeDefinition, ListAttributesRequest, ListAttributesResponse,
    schema_server::Schema,
};

use super::{
    call::{GrpcCall, GrpcResult, grpc_service},
    convert,
};

grpc_service!(Schema {
    list_attributes(ListAttributesRequest) -> ListAttributesResponse;
    add_attribute(AddAttributeRequest) -> AttributeDefinition;
});

impl GrpcCall<'_> {
    async fn list_attributes(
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

    async fn add_attribute(self, request: AddAttributeRequest) -> GrpcResult<AttributeDefinition> {
        let definition = convert::definition(request.attribute.unwrap_or_default())?;
        let id = convert::request_id(&request.request_id)?;
        let added = self
            .service
            .objects()
            .add_attribute(self.caller, definition, id);
        Ok(added.await?.map(|row| convert::attribute_row(&row)))
    }
}

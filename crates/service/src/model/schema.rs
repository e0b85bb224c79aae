//! Attribute definitions: every client with read access to the directory can read them; admins
//! can add new ones.

use quorid_directory::{
    Definition, Effect, FeatureLevel, ObjectView as _, Operation, RequestId, Schema,
    SchemaAttribute,
};
use quorid_storage::Fault;
use tracing::info;

use crate::{AtRevision, Caller, Objects, ReadConsistency, ServiceError};

impl Objects<'_> {
    /// Returns the attribute definitions that this server has applied so far.
    #[must_use]
    pub fn schema(self) -> Schema {
        self.service.node.schema()
    }

    /// Returns the attribute definitions of the directory, with the requested consistency.
    pub async fn fresh_schema(
        self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<Schema, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        Ok(self.schema())
    }

    /// Returns the attribute definitions and the feature level to a client that may read the
    /// directory.
    pub async fn attributes(
        self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<(Schema, FeatureLevel)>, ServiceError> {
        let (view, _) = self.service.authorize_reader(caller, consistency).await?;
        AtRevision::read_from(&view, (view.schema().clone(), view.level()?))
    }

    /// Adds a new attribute that an admin defines. Returns the attribute with its new number.
    pub async fn add_attribute(
        self,
        caller: &Caller,
        definition: Definition,
        request: Option<RequestId>,
    ) -> Result<AtRevision<SchemaAttribute>, ServiceError> {
        let what = "adding an attribute";
        let name = definition.name().to_owned();
        let operation = Operation::DefineAttribute {
            definition: definition.clone(),
        };
        let (added, actor) = self
            .service
            .propose_as_admin(caller, what, request, operation)
            .await?;
        let unknown = || Fault::new(what, "it is missing from the schema after the change");
        match added.effect {
            Effect::Directory => {}
            Effect::Object(_) => return Err(unknown().into()),
        }
        let schema = self.schema();
        if caller.dry_run {
            return Ok(added.answer(definition.numbered(schema.next_custom_number())));
        }
        let row = schema.by_name(&name).map_err(|_| unknown())?;
        info!(event = "attribute_added", attribute = %name, number = row.number.0, by = %actor, "{actor} added the attribute {name}");
        Ok(added.answer(row.clone()))
    }
}

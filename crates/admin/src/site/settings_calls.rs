//! gRPC service `quorid.v1.Cluster`: the directory settings, with their values as in `apply` files.

use prost_types::{Struct, Value, value::Kind};
use quorid_api::{
    Setting,
    proto::{
        ChangeSettingsRequest, GetSettingValuesRequest, GetSettingsRequest, SettingChange,
        SettingValues, Settings, UpdateSettingsRequest,
    },
};

use super::settings;
use crate::{
    call::{Call, CallResult},
    status::CallError,
};

impl Call<'_> {
    pub(crate) async fn get_setting_values(
        self,
        _: GetSettingValuesRequest,
    ) -> CallResult<SettingValues> {
        Ok(self.get_settings(GetSettingsRequest {}).await?.map(values))
    }

    pub(crate) async fn update_settings(
        self,
        request: UpdateSettingsRequest,
    ) -> CallResult<SettingValues> {
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(self.caller, "changing the directory settings")
            .await?;
        let stored = self.get_settings(GetSettingsRequest {}).await?;
        let given = request.values.unwrap_or_default().fields;
        if given.is_empty() {
            return Ok(stored.map(values));
        }
        let changes = given
            .into_iter()
            .map(|(name, value)| change(name, value, &stored.value.settings));
        let request = ChangeSettingsRequest {
            changes: changes.collect::<Result<_, _>>()?,
            request_id: request.request_id,
        };
        Ok(self.change_settings(request).await?.map(values))
    }
}

fn change(name: String, value: Value, stored: &[Setting]) -> Result<SettingChange, CallError> {
    let text = match value.kind {
        None | Some(Kind::NullValue(_)) => return Ok(SettingChange { name, value: None }),
        Some(Kind::StringValue(text)) => text,
        Some(Kind::NumberValue(number)) => number.to_string(),
        Some(Kind::BoolValue(_) | Kind::StructValue(_) | Kind::ListValue(_)) => {
            return Err(CallError::invalid_setting(
                &name,
                "a setting takes a number or a string",
            ));
        }
    };
    let value = settings::parse(&name, &text, stored)
        .map_err(|why| CallError::invalid_setting(&name, why))?;
    Ok(SettingChange {
        name,
        value: Some(value),
    })
}

fn values(all: Settings) -> SettingValues {
    let fields = all.settings.into_iter().map(|setting| {
        let text = settings::format_value(&setting, setting.value);
        let value = text
            .parse::<f64>()
            .map_or_else(|_| Value::from(text), Value::from);
        (setting.name, value)
    });
    SettingValues {
        values: Some(Struct {
            fields: fields.collect(),
        }),
    }
}

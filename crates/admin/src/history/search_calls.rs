//! The method of `quorid.v1.Changes` that searches the history.

use quorid_api::proto::{
    self, SearchChangesRequest, SearchChangesResponse, search_changes_request::Category,
};
use quorid_directory::ObjectKind;
use quorid_service::{ChangeCategory, ChangeFilter, ChangePageLimits, ChangeSearch, ChangeSubject};

use crate::{
    call::{Call, CallResult},
    convert::{self, pages},
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn search_changes(
        self,
        request: SearchChangesRequest,
    ) -> CallResult<SearchChangesResponse> {
        let limits = ChangePageLimits {
            changes: convert::page_size(request.page_size)?,
            member_names: usize::MAX,
        };
        let until = pages::CHANGES.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let subject = subject(request.kind)?;
        let category = category(request.category)?;
        let before = request
            .before
            .map(|time| convert::parse_time(time).ok_or_else(|| out_of_range("before")))
            .transpose()?;
        // The search reads whatever this server has applied, so the reader does the waiting.
        let objects = self.service.objects();
        let reader = objects.reader(self.caller, consistency).await?;
        let filter =
            ChangeFilter::new(&reader, &request.object, &request.actor, subject, category)?;
        drop(reader);
        let search = ChangeSearch {
            until,
            before,
            matches: &|record| filter.matches(record),
            is_complete: true,
            fits_message: true,
        };
        let history = self.service.history();
        let page = history.latest_changes(self.caller, limits, search).await?;
        Ok(page.map(|page| SearchChangesResponse {
            changes: page.changes.iter().map(convert::change).collect(),
            next_page_token: pages::CHANGES.token(page.next),
        }))
    }
}

fn subject(kind: i32) -> Result<Option<ChangeSubject>, RequestError> {
    let kind = proto::ObjectKind::try_from(kind).map_err(|_| out_of_range("kind"))?;
    Ok(match kind {
        proto::ObjectKind::Unspecified => None,
        proto::ObjectKind::User => Some(ChangeSubject::Object(ObjectKind::User)),
        proto::ObjectKind::ServiceAccount => Some(ChangeSubject::Object(ObjectKind::Service)),
        proto::ObjectKind::Group => Some(ChangeSubject::Object(ObjectKind::Group)),
        proto::ObjectKind::Directory => Some(ChangeSubject::Directory),
    })
}

fn category(category: i32) -> Result<Option<ChangeCategory>, RequestError> {
    let category = Category::try_from(category).map_err(|_| out_of_range("category"))?;
    Ok(match category {
        Category::Unspecified => None,
        Category::Created => Some(ChangeCategory::Created),
        Category::Attributes => Some(ChangeCategory::Attributes),
        Category::Members => Some(ChangeCategory::Members),
        Category::Credentials => Some(ChangeCategory::Credentials),
        Category::Deleted => Some(ChangeCategory::Deleted),
        Category::Restored => Some(ChangeCategory::Restored),
    })
}

fn out_of_range(field: &str) -> RequestError {
    RequestError::Message(format!("the value of `{field}` is out of range"))
}

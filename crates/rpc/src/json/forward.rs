//! Executes the calls that followers pass to the leader with [`quorid_admin::forward`].

use std::sync::{Arc, Weak};

use quorid_admin::{
    call::Call,
    forward::{METHODS, is_not_leader},
    methods::unary_method,
    status,
};
use quorid_frontend::Frontend;
use quorid_service::{Caller, ForwardResponse, ForwardedCall};
use tokio::time::timeout;

use crate::limits;

/// Makes this server execute the calls that followers forward. Call it once.
pub fn serve_forwarded_calls(frontend: &Arc<Frontend>) {
    // A strong reference would be a cycle, because the front end owns the node.
    let weak = Arc::downgrade(frontend);
    let cluster = frontend.service.cluster();
    cluster.set_call_handler(Box::new(move |call| {
        Box::pin(execute(Weak::clone(&weak), call))
    }));
}

/// Executes a forwarded call. Its method checks the client's permissions again, and writes the
/// audit line. Returns `None` if this server cannot execute it as the leader.
async fn execute(frontend: Weak<Frontend>, call: ForwardedCall) -> Option<ForwardResponse> {
    if !METHODS.contains(&call.path.as_str()) {
        return None;
    }
    let frontend = frontend.upgrade()?;
    let method = unary_method(&call.path)?;
    let caller = Caller::forwarded(&call);
    let deadline = limits::deadline_max(&call.path);
    let pending = method(Call::new(&frontend, &caller), call.request.into());
    let result = match timeout(deadline, pending).await {
        Ok(result) => result,
        Err(_elapsed) => Err(status::deadline_exceeded(deadline)),
    };
    match result {
        Ok(answer) => Some(ForwardResponse {
            body: answer.value.to_vec(),
            revision: answer.revision.0,
            ..ForwardResponse::default()
        }),
        Err(error) if is_not_leader(&error) => None,
        Err(error) => Some(ForwardResponse {
            code: error.code().into(),
            message: error.message().to_owned(),
            body: error.details().to_vec(),
            revision: 0,
        }),
    }
}

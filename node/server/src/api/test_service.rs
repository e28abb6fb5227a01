//! Temporal's TestService. Only a node that was started to skip time answers it.

use super::Api;
use super::status::{convert_fault, convert_unavailable, invalid};
use crate::leader::time_skipping::{EXECUTION_TIMEOUT, SkipError, TimeSkipping};
use crate::shard::Unavailable;
use std::time::Duration;
use steadfast_engine::read::namespace;
use steadfast_proto::test_service as wire;
use tonic::{Request, Status};

pub(super) async fn lock(
    api: &Api,
    _request: Request<wire::LockTimeSkippingRequest>,
) -> Result<wire::LockTimeSkippingResponse, Status> {
    skipping(api)?.lock();
    Ok(wire::LockTimeSkippingResponse {})
}

pub(super) async fn unlock(
    api: &Api,
    _request: Request<wire::UnlockTimeSkippingRequest>,
) -> Result<wire::UnlockTimeSkippingResponse, Status> {
    let skipping = skipping(api)?;
    let meta = namespace::meta(&api.shard.view()).map_err(|fault| convert_fault(&fault))?;
    let executions = meta.next_run.saturating_sub(1);
    skipping.unlock(executions).map_err(convert_error)?;
    Ok(wire::UnlockTimeSkippingResponse {})
}

pub(super) async fn sleep(
    api: &Api,
    request: Request<wire::UnlockTimeSkippingWithSleepRequest>,
) -> Result<wire::SleepResponse, Status> {
    let skipping = skipping(api)?;
    let duration = Duration::try_from(request.into_inner().duration.unwrap_or_default());
    let duration = duration.map_err(|_| invalid("the duration of a sleep must not be negative"))?;
    let stops = api.shard.polls_end();
    let slept = stops.run_until_cancelled(skipping.sleep(duration)).await;
    let slept = slept.ok_or_else(|| convert_unavailable(Unavailable::Stopping))?;
    slept.map_err(convert_error)?;
    Ok(wire::SleepResponse {})
}

pub(super) async fn get_current_time(
    api: &Api,
    _request: Request<wire::GetCurrentTimeRequest>,
) -> Result<wire::GetCurrentTimeResponse, Status> {
    let time = Some(skipping(api)?.now().to_proto());
    Ok(wire::GetCurrentTimeResponse { time })
}

/// Gives a start the default time-out of a server that skips time.
pub(super) fn default_timeout(api: &Api, timeout: &mut Option<prost_types::Duration>) {
    if api.shard.time_skipping().is_some() && timeout.unwrap_or_default() == Default::default() {
        *timeout = Some(EXECUTION_TIMEOUT.to_proto());
    }
}

fn skipping(api: &Api) -> Result<&TimeSkipping, Status> {
    api.shard.time_skipping().ok_or_else(|| {
        Status::unimplemented(
            "this server does not skip time; start a test server with `steadfast PORT`, or give the \
             path of `steadfast` to the time-skipping environment of your SDK",
        )
    })
}

fn convert_error(error: SkipError) -> Status {
    match error {
        SkipError::TooLong => invalid(error.to_string()),
        // SDKs would repeat a call after RESOURCE_EXHAUSTED, and the test would hang.
        SkipError::NotLocked | SkipError::TooManySleeps => {
            Status::failed_precondition(error.to_string())
        }
    }
}

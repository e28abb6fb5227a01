//! Copies the Nexus endpoints that can work here. They belong to the cluster, and any workflow may
//! call one by its name.

use crate::pass::{Pass, all_pages};
use crate::queue;
use crate::server::{Error, Server};
use prost::Message;
use steadfast_proto::internal::admin::v1::ImportKind;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::temporal::enums::v1::TaskQueueType;
use steadfast_proto::temporal::nexus::v1::Endpoint;
use steadfast_proto::temporal::nexus::v1::endpoint_target::Variant;
use steadfast_proto::temporal::operatorservice::v1::{
    ListNexusEndpointsRequest, ListNexusEndpointsResponse,
};
use tonic::Code;

async fn list(server: &Server) -> Result<Vec<Endpoint>, Error> {
    all_pages(async |next_page_token| {
        let request = ListNexusEndpointsRequest {
            page_size: 100,
            next_page_token,
            name: String::new(),
        };
        let page: ListNexusEndpointsResponse = server.call(request).await?;
        Ok((page.endpoints, page.next_page_token))
    })
    .await
}

pub(crate) async fn copy_all(pass: &Pass<'_>) -> Result<(), Error> {
    let originals = match list(pass.source).await {
        // Temporal says NOT_FOUND if Nexus is switched off.
        Err(error) if error.is(Code::NotFound) => Vec::new(),
        Err(error) if error.is(Code::PermissionDenied) => {
            pass.note("The source does not list its Nexus endpoints. Create them here under the same names before the release.");
            return Ok(());
        }
        listed => listed?,
    };
    // The cluster removes only endpoints that this import has created.
    let copies = list(pass.target).await?;
    for copy in &copies {
        if originals.iter().all(|original| original.id != copy.id) {
            pass.write(&copy.id, Step::Remove(ImportKind::Endpoint.into()))
                .await?;
        }
    }
    for original in originals {
        let name = original
            .spec
            .as_ref()
            .map(|spec| spec.name.clone())
            .unwrap_or_default();
        pass.settle(
            ("Nexus endpoint", &name, ""),
            copy(pass, &name, original, &copies).await,
        )?;
    }
    Ok(())
}

async fn copy(
    pass: &Pass<'_>,
    name: &str,
    original: Endpoint,
    copies: &[Endpoint],
) -> Result<(), Error> {
    let target = original
        .spec
        .as_ref()
        .and_then(|spec| spec.target.as_ref()?.variant.as_ref());
    match target {
        Some(Variant::Worker(worker)) if worker.namespace == pass.source.namespace() => {
            queue::copy_one(pass, &worker.task_queue, TaskQueueType::Nexus).await?;
        }
        // Its own namespace may have moved long ago, and changed or deleted it since.
        Some(Variant::Worker(worker)) => {
            if !copies
                .iter()
                .filter_map(|it| it.spec.as_ref())
                .any(|spec| spec.name == name)
            {
                pass.note(format!(
                    "The Nexus endpoint {name} stays behind. It moves with the namespace {}.",
                    worker.namespace
                ));
                pass.missing_endpoints.borrow_mut().insert(name.to_owned());
            }
            return Ok(());
        }
        Some(Variant::External(_)) | None => {}
    }
    pass.report().found.nexus_endpoints += 1;
    pass.write(
        &original.id,
        Step::Endpoint(original.encode_to_vec().into()),
    )
    .await
}

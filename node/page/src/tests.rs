//! The router before a node that serves only `Status`.

use super::*;
use admin::admin_service_server::{AdminService, AdminServiceServer};
use axum::body::Body;
use futures::FutureExt;
use http::{Request, StatusCode};
use steadfast_proto::internal::admin::v1 as admin;
use tokio::sync::Semaphore;
use tower::ServiceExt;

/// Counts the lists of task queues, and answers none of them.
struct OldNode(Arc<Semaphore>);

#[tonic::async_trait]
impl AdminService for OldNode {
    async fn status(
        &self,
        _: tonic::Request<admin::StatusRequest>,
    ) -> Result<tonic::Response<admin::StatusResponse>, tonic::Status> {
        let node = admin::NodeStatus {
            reachable: true,
            ..Default::default()
        };
        Ok(tonic::Response::new(admin::StatusResponse {
            nodes: vec![node; 3],
            ..Default::default()
        }))
    }

    async fn list_task_queues(
        &self,
        _: tonic::Request<admin::ListTaskQueuesRequest>,
    ) -> Result<tonic::Response<admin::ListTaskQueuesResponse>, tonic::Status> {
        self.0.add_permits(1);
        std::future::pending().await
    }
}

fn site() -> (Router, Arc<Semaphore>) {
    let lists = Arc::new(Semaphore::new(0));
    let options = Options {
        client_address: "a:7233".to_owned(),
        has_login: false,
        has_tls: false,
        now_ms: Arc::new(|| 0),
    };
    let stack = Stack::new(AdminServiceServer::new(OldNode(lists.clone())));
    (router(stack, options), lists)
}

async fn send(site: &Router, method: &str, path: &str, body: String) -> (StatusCode, String) {
    let request = Request::builder()
        .method(method)
        .uri(path)
        .body(Body::from(body));
    let response = site.clone().oneshot(request.unwrap()).await.unwrap();
    assert!(
        response
            .headers()
            .contains_key(header::CONTENT_SECURITY_POLICY)
    );
    let code = response.status();
    let body = axum::body::to_bytes(response.into_body(), usize::MAX)
        .await
        .unwrap();
    (code, String::from_utf8(body.into()).unwrap())
}

async fn open(site: &Router, path: &str) -> (StatusCode, String) {
    send(site, "GET", path, String::new()).await
}

#[tokio::test]
async fn the_first_page_needs_neither_a_leader_nor_a_newer_call() {
    let (code, page) = open(&site().0, "/").await;
    assert_eq!(code, StatusCode::OK);
    assert!(page.contains("3 of 3 members, no leader"), "{page}");
    assert!(page.contains("needs a newer program"), "{page}");
}

#[tokio::test]
async fn one_view_too_many_is_refused_and_the_first_page_still_opens() {
    let (site, lists) = site();
    let slow = (0..turns::VIEWS_MAX).map(|_| open(&site, "/ui/task-queues?namespace=a"));
    let mut slow = futures::future::join_all(slow).boxed();
    tokio::select! {
        _ = &mut slow => panic!("the node does not answer these"),
        _ = lists.acquire_many(turns::VIEWS_MAX as u32) => {}
    }
    assert_eq!(
        open(&site, "/ui/start").await.0,
        StatusCode::TOO_MANY_REQUESTS
    );
    assert_eq!(open(&site, "/").await.0, StatusCode::OK);
    drop(slow);
    assert_eq!(open(&site, "/ui/start").await.0, StatusCode::OK);
}

#[tokio::test]
async fn a_form_has_at_most_4_mib() {
    let (site, _) = site();
    let (_, page) = send(&site, "POST", "/ui/start", "a".repeat(4 << 20)).await;
    assert!(page.contains("Fill in this field"), "{page}");
    let (code, page) = send(&site, "POST", "/ui/start", "a".repeat((4 << 20) + 1)).await;
    assert!(
        code == StatusCode::BAD_REQUEST && page.contains("too large"),
        "{page}"
    );
}

#[tokio::test]
async fn a_refused_form_keeps_its_text_and_its_request_id() {
    let form = "type=t&task_queue=q&request_id=once&input=%3Cb%3E".to_owned();
    let (code, page) = send(&site().0, "POST", "/ui/start", form).await;
    assert_eq!(code, StatusCode::BAD_REQUEST);
    for expected in ["This is not JSON", "&lt;b&gt;</textarea>", "value=\"once\""] {
        assert!(page.contains(expected), "{page}");
    }
}

"""A deployment whose old version has lost its worker, and a Nexus endpoint that nobody serves."""

from datetime import timedelta

from markup import marked
from temporalio import workflow
from temporalio.api.nexus.v1 import EndpointSpec, EndpointTarget
from temporalio.api.operatorservice.v1 import CreateNexusEndpointRequest
from temporalio.api.workflowservice.v1 import SetWorkerDeploymentCurrentVersionRequest
from temporalio.client import Client
from temporalio.common import VersioningBehavior, WorkerDeploymentVersion
from temporalio.worker import UnsandboxedWorkflowRunner, Worker, WorkerDeploymentConfig


@workflow.defn(versioning_behavior=VersioningBehavior.PINNED)
class Return:
    @workflow.run
    async def run(self, service: str) -> None:
        if service:
            payments = workflow.create_nexus_client(service=service, endpoint="payments")
            await payments.execute_operation("refund", None, schedule_to_close_timeout=timedelta(days=1))
        await workflow.wait_condition(lambda: False)


def worker(client: Client, deployment: str, build_id: str) -> Worker:
    version = WorkerDeploymentVersion(deployment_name=deployment, build_id=build_id)
    return Worker(
        client,
        task_queue="returns",
        workflows=[Return],
        identity=f"returns-{build_id}",
        deployment_config=WorkerDeploymentConfig(version=version, use_worker_versioning=True),
        workflow_runner=UnsandboxedWorkflowRunner(),
    )


async def make_current(client: Client, deployment: str, build_id: str) -> None:
    request = SetWorkerDeploymentCurrentVersionRequest(
        namespace=client.namespace,
        deployment_name=deployment,
        build_id=build_id,
        identity=client.identity,
        allow_no_pollers=True,
        ignore_missing_task_queues=True,
    )
    await client.workflow_service.set_worker_deployment_current_version(request)


async def create_endpoint(client: Client) -> None:
    target = EndpointTarget(worker=EndpointTarget.Worker(namespace=client.namespace, task_queue="payments"))
    description = client.data_converter.payload_converter.to_payloads([marked("endpoint")])[0]
    spec = EndpointSpec(name="payments", target=target, description=description)
    await client.operator_service.create_nexus_endpoint(CreateNexusEndpointRequest(spec=spec))

"""The workflow knows nothing of the limit."""

from datetime import timedelta

from temporalio import workflow


@workflow.defn
class Sync:
    """Copies a tenant's data from the tenant's own server."""

    @workflow.run
    async def run(self, tenant: str) -> None:
        for table in ("customers", "invoices"):
            await workflow.execute_activity("copy", args=[tenant, table], start_to_close_timeout=timedelta(minutes=1))

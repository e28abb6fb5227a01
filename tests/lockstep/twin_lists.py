"""The lists and settings of a whole namespace. Only twins compare them, because they have one for each case."""

from collections.abc import Callable

from play_deployment import hide_checks
from server import ATTRIBUTE, Message, Refusal
from side import Side
from views import Record, seconds


def workflows(side: Side) -> Message:
    page = side.call("ListWorkflowExecutions")
    if not isinstance(page, Refusal):
        page.executions.sort(key=lambda row: (row.execution.workflow_id, seconds(row.start_time)))
        for row in page.executions:
            # Temporal keeps it after the pause. The descriptions compare it.
            row.search_attributes.indexed_fields.pop("TemporalPauseInfo", None)
            run = side.workflows.get(row.execution.workflow_id.removeprefix(side.prefix), {}).get(row.execution.run_id)
            if run and run.is_from_reset:  # differences.md lists this time, and the descriptions have a rule for it.
                row.ClearField("execution_time")
    return page


def counts(side: Side) -> Message:
    answer = side.call("CountWorkflowExecutions", query="GROUP BY ExecutionStatus")
    if not isinstance(answer, Refusal):
        answer.groups.sort(key=lambda group: group.group_values[0].data)
    return answer


def activities(side: Side) -> Message:
    page = side.call("ListActivityExecutions")
    if not isinstance(page, Refusal):
        page.executions.sort(key=lambda row: (row.activity_id, seconds(row.schedule_time)))
        for row in page.executions:
            row.ClearField("execution_time")  # It came with Temporal 1.32.
            # Temporal's rows have a division of its own, and none of its other attributes.
            for key in [key for key in row.search_attributes.indexed_fields if key != ATTRIBUTE]:
                del row.search_attributes.indexed_fields[key]
    return page


def schedules(side: Side) -> Message:
    """Leaves out what differences.md lists for the descriptions, which have rules for it."""
    page = side.call("ListSchedules")
    for row in getattr(page, "schedules", ()):
        for action in row.info.recent_actions:
            action.ClearField("start_workflow_status")
        if row.info.paused:
            row.info.ClearField("future_action_times")
    return page


def deployments(side: Side) -> Message:
    page = side.call("ListWorkerDeployments")
    if not isinstance(page, Refusal):
        page.worker_deployments.sort(key=lambda row: row.name)
        for row in page.worker_deployments:
            row.ClearField("latest_version_summary")  # The step `dep_list` compares it.
            for summary in (row.current_version_summary, row.ramping_version_summary):
                hide_checks(summary)
                summary.ClearField("drainage_status")  # Temporal's rows lack this deprecated field.
    return page


def settings(side: Side) -> Message:
    found = side.call("DescribeNamespace")
    if isinstance(found, Refusal):
        return found
    info = {name: getattr(found.namespace_info, name) for name in ("name", "id", "state", "description", "data")}
    config = dict(workflow_execution_retention_ttl=found.config.workflow_execution_retention_ttl)
    return type(found)(namespace_info=info, config=config)


def read_list(side: Side, read: Callable[[Side], Message]) -> Record | None:
    answer = read(side)
    return None if isinstance(answer, Refusal) else Record(answer, kind=read.__name__)


LISTS = {f"list of {read.__name__}": read for read in (workflows, counts, activities, schedules, deployments, settings)}

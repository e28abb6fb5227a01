"""Commands that the server refuses, each with its cause: marker, fail, search attributes, memo, signal, type unset."""

import temporalio.api.command.v1 as cmd
from harness import (
    Ctx,
    Outcome,
    c_cancel_external,
    c_complete,
    c_marker,
    c_search_attributes,
    c_signal_external,
    c_timer,
    keyword,
)
from temporalio.api.enums.v1 import CommandType


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    cases = {
        "marker-without-name": c_marker(""),
        "fail-without-failure": cmd.Command(
            command_type=CommandType.COMMAND_TYPE_FAIL_WORKFLOW_EXECUTION,
            fail_workflow_execution_command_attributes=cmd.FailWorkflowExecutionCommandAttributes(),
        ),
        "unknown-search-attribute": c_search_attributes(NoSuchField=keyword("x")),
        "bad-search-attribute-value": c_search_attributes(CustomIntField=keyword("x", "Int")),
        "signal-without-name": c_signal_external(ctx, ctx.wid("nobody"), ""),
        "signal-without-id": c_signal_external(ctx, "", "hi"),
        "cancel-bad-run-id": c_cancel_external(ctx, ctx.wid("nobody"), run_id="not-a-uuid"),
        "timer-negative": c_timer("t", -1),
        "timer-without-id": c_timer("", 1),
        "no-attributes": cmd.Command(command_type=CommandType.COMMAND_TYPE_START_TIMER),
    }
    recorded, refused = [], {}
    for label, command in cases.items():
        one = await raw.start(label)
        refused[label] = await ctx.rejected(raw.complete(await raw.poll(), command))
        await raw.step(c_complete())
        recorded.append((label, one))
    return recorded, refused

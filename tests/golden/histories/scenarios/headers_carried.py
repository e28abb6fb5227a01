"""Headers of a start, an activity, a child and a continue-as-new are kept where they were given."""

from typing import Any

import temporalio.api.common.v1 as common
from harness import Ctx, Outcome, c_activity, c_child, c_complete, c_continue_as_new, payload


def header(value: Any) -> Any:
    return common.Header(fields={"trace": payload(value)})


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    queue = ctx.new_tq("child")
    main = await raw.start(header=header("start"))
    first = await raw.poll()
    await raw.complete(first, c_activity(ctx, "a", start_to_close=30, header=header("activity")))
    activity = await raw.poll_activity()
    await raw.complete_activity(activity)
    await raw.step(c_child(ctx, ctx.wid("child"), tq=queue, header=header("child")))
    ctx.started("child")
    task = await raw.poll()
    child = await ctx.current("child")
    await raw.complete(await raw.poll(queue), c_complete())
    await ctx.wait_closed(child)
    await raw.terminate(main, "seen")
    again = await raw.start("again", header=header("first run"))
    await raw.step(c_continue_as_new(ctx, header=header("second run")))
    await raw.step(c_complete())
    del task
    return [("child", child)] + await ctx.chain(again, "again run"), {
        "activity_given": activity.header.fields["trace"].data.decode()
    }

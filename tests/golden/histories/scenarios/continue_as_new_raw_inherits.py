"""An empty continue-as-new: time-outs are taken over; memo, search attributes, retry policy, header are not."""

import temporalio.api.common.v1 as common
from harness import Ctx, Outcome, c_complete, c_continue_as_new, c_memo, c_search_attributes, dur, keyword, payload
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(
        execution_timeout=300,
        run_timeout=100,
        task_timeout=9,
        retry_policy=RetryPolicy(initial_interval=dur(5)),
        memo=common.Memo(fields={"note": payload("at start")}),
        header=common.Header(fields={"h": payload("start header")}),
        search_attributes=common.SearchAttributes(indexed_fields={"CustomKeywordField": keyword("at start")}),
    )
    await raw.step(c_memo(added="later"), c_search_attributes(CustomIntField=keyword(5, "Int")), c_continue_as_new(ctx))
    await raw.step(c_complete())
    return await ctx.chain(main)

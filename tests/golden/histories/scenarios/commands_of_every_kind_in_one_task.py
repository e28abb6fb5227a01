"""One task with a marker, a timer, an activity, memo, search attributes and an external signal."""

from harness import (
    Ctx,
    Outcome,
    c_activity,
    c_complete,
    c_marker,
    c_memo,
    c_search_attributes,
    c_signal_external,
    c_timer,
    keyword,
)


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(
        c_marker("note", a=1, b=[True, None]),
        c_timer("t", 100),
        c_activity(ctx, "a", s2c=50, tq=ctx.new_tq("nobody")),
        c_memo(note="memo"),
        c_search_attributes(CustomKeywordField=keyword("k")),
        c_signal_external(ctx, ctx.wid("nobody"), "hi"),
    )
    await raw.step(c_complete())
    return [("main", main)]

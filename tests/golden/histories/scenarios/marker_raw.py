"""A marker with details and a failure is kept as it was sent."""

from harness import Ctx, Outcome, c_complete, c_marker, failure


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    marker = c_marker("SideEffect", data={"n": 1}, empty=None)
    marker.record_marker_command_attributes.failure.CopyFrom(failure("inside the marker"))
    await raw.step(marker, c_marker("Version"))
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)]

"""One behaviour in each module. `run(ctx)` returns the runs and observations to compare."""

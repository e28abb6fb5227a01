"""Groups of probes."""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Callable
from types import ModuleType
from typing import Any, NamedTuple, TypeAlias

# Imported for their side effect: they put every message type in the pool.
from probelib.context import PROBE_SECONDS, Ctx
from probelib.messages import Observation

ProbeFn: TypeAlias = Callable[[Ctx], Observation]
# All groups whose modules were imported.
GROUPS: list[Group] = []


class Group:
    """The probes of one area.

    parallel: how many of its probes may run at once
    setup: function of the context, run once before the probes; what it
           returns is c.shared
    namespace: False when the group makes its own
    serial: True for a group that changes things for the whole server or is
            sensitive to load; such groups run after the others, one by one
    """

    def __init__(
        self,
        name: str,
        parallel: int = 6,
        namespace: bool = True,
        setup: Callable[..., Any] | None = None,
        serial: bool = False,
        setup_seconds: float = 60.0,
    ) -> None:
        self.name = name
        self.parallel = parallel
        self.namespace = namespace
        self.setup_fn = setup
        self.serial = serial
        self.setup_seconds = setup_seconds
        self.probes: dict[str, Probe] = {}
        self.exact_texts: set[str] = set()
        GROUPS.append(self)

    def probe(self, fn: ProbeFn) -> ProbeFn:
        """A decorator that adds a probe under the name of its function."""
        self.add(fn.__name__, fn)
        return fn

    def probe_with(self, *, seconds: float) -> Callable[[ProbeFn], None]:
        """The same decorator, for a probe that needs more time."""
        return lambda fn: self.add(fn.__name__, fn, seconds=seconds)

    def add(
        self, name: str, fn: Callable[..., Observation], message_matters: bool = False, seconds: float = PROBE_SECONDS
    ) -> None:
        if name in self.probes:
            raise ValueError(f"duplicate probe {self.name}/{name}")
        self.probes[name] = Probe(self, name, fn, seconds)
        if message_matters:
            self.message_matters(name)

    def setup(self, fn: ProbeFn) -> ProbeFn:
        self.setup_fn = fn
        return fn

    def message_matters(self, *names: str) -> None:
        """Clients match the texts that these probes show."""
        self.exact_texts.update(names)


class Probe(NamedTuple):
    group: Group
    name: str
    fn: ProbeFn
    seconds: float

    @property
    def message_matters(self) -> bool:
        return self.name in self.group.exact_texts


def import_all(package: ModuleType) -> None:
    """Imports all modules of a package, so that they register their cases."""
    for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
        importlib.import_module(module.name)

"""What the contract suite needs to know about a sink and its server."""

from abc import ABC, abstractmethod
from typing import Any

from harness import Config, Lab, Skip, free_port, wait_until

__all__ = ["Adapter", "Config", "Item", "Lab", "Skip", "free_port", "wait_until"]

Item = dict[str, Any]


class Adapter(ABC):
    """One sink. The constructor starts its server, if any, and registers the clean-up with `lab.callback`.

    A `target` is a word of lowercase letters that names a table, topic, prefix or file. Each scenario uses a
    new one, so all scenarios share one server.
    """

    # The suffix of the test's name.
    name: str
    # False if the sink may repeat an item, which must then have the same `_mocra_id`.
    is_exactly_once = True
    # False for files: `kill` and `start` are never called.
    has_server = True
    # False if only `make test-full` runs it.
    is_quick = True

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        # Variables for the mocra process.
        self.environment: dict[str, str] = {}

    def prepare(self, target: str) -> None:  # noqa: B027
        """Creates what must exist before the first item, such as a queue or a subscription."""

    @abstractmethod
    def arguments(self, target: str) -> list[str]:
        """The flags of `mocra crawl`, starting with `-o`."""

    @abstractmethod
    def sink(self, target: str) -> Config:
        """The `[[sinks]]` entry of a node."""

    @abstractmethod
    def items(self, target: str) -> list[Item]:
        """Every stored item, with repeats. Called once for each target, after its run has completed."""

    def kill(self) -> None:
        """Kills the server, without losing what it has acknowledged."""
        raise NotImplementedError

    def start(self) -> None:
        """Starts the server again on the same address, and waits until it responds."""
        raise NotImplementedError

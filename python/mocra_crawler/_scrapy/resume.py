"""Decides whether a new worker may open a project that an earlier one has run."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

from scrapy import Spider

from .._frames import Halt, Message
from .._tracebacks import explain
from ..errors import SpiderError
from .components import is_built_in, name_of
from .journal import FEEDS, Journal
from .pipelines import Pipelines
from .risks import Risk, is_stateful, risks_of

SETTING = "MOCRA_RESUME"
_LOST_FEEDS = Risk(FEEDS, "lacks the earlier items, which were not kept")


def resume_choice(spider: Spider) -> str:
    choice = str(spider.crawler.settings.get(SETTING) or "stop")
    if choice not in ("replay", "continue", "stop"):
        raise SpiderError(f"the setting {SETTING} is {choice!r}, accepted: replay, continue or stop")
    return choice


class ResumeGuard:
    """Keeps the files that `docs/worker-protocol.md` lists. Raises `Halt` if the user must choose first."""

    def __init__(
        self, spider: Spider, classes: dict[str, list[Any]], hello: Message, has_feeds: bool
    ) -> None:
        self._hello = hello
        self._choice = resume_choice(spider)
        self.is_restart = bool(hello["resumed"] or hello["restarted"])
        own = [one for listed in classes.values() for one in listed if not is_built_in(one)]
        #: The components that a new worker starts again.
        self.stateful = [
            name_of(one)
            for one in (type(spider), *own)
            if is_stateful(one, one is type(spider)) or one in classes["ITEM_PIPELINES"]
        ]
        self._risks: list[Risk] = []
        # A shard or a stream opens its spider on any node at any time.
        if hello["standalone"] and hello.get("run"):
            self._risks += risks_of(type(spider), is_spider=True)
            self._risks += [risk for one in own for risk in risks_of(one)]
        self._folder = Path(hello["directory"]) if "directory" in hello else None
        if hello["workers"] > 1:
            if self._has("items"):
                raise Halt("the project's items are kept for one worker: resume with --spider-workers 1")
            self._folder = None
        receivers = {risk.component for risk in self._risks if risk.is_replayable}
        self.journal = self._open_journal(type(spider), receivers | ({FEEDS} if has_feeds else set()))
        if has_feeds and not (self.journal and FEEDS in self.journal.complete):
            self._risks.append(_LOST_FEEDS)
        was_closed = self._has("closed")
        self._due = self._remaining(was_closed) if self.is_restart else []
        if self._due and self._choice != "continue":
            if self._choice == "stop" or not self._can_replay(self._due):
                raise Halt(self._refusal(self._due))
        if self.journal:
            self.journal.write({"receivers": sorted(self.journal.complete)})
        self._record(is_closed=False)

    async def replay(self, pipelines: Pipelines) -> None:
        if self._choice != "replay" or self.journal is None:
            return
        for risk in self._due:
            try:
                for item in self.journal.items(risk.component, since_closing=risk.needs_kill):
                    await pipelines.replay(risk.component, item)
            except Exception as error:
                raise Halt(f"replaying the items to {risk.component}: {explain(error)}") from None

    def closed(self) -> None:
        """Call it once every component has written what it held."""
        if self.journal:
            self.journal.write({"closed": True})
        self._record(is_closed=True)

    def _open_journal(self, spider: type, receivers: set[str]) -> Journal | None:
        exists = self._has("items")
        # A recrawl fetches the same pages again on purpose.
        is_kept = self._folder is not None and not self._hello["changes"]
        if self._folder and is_kept and (receivers or exists):
            self._folder.mkdir(0o700, parents=True, exist_ok=True)
            journal = Journal(
                open(self._folder / "items", "a+b" if self.is_restart else "w+b"), spider, receivers
            )
        elif FEEDS in receivers:
            journal = Journal(tempfile.TemporaryFile(), spider, {FEEDS})
        else:
            return None
        if self.is_restart and not (exists and is_kept):
            journal.complete.clear()
            journal.write({"receivers": []})
        return journal

    def _remaining(self, is_closed: bool) -> list[Risk]:
        return [risk for risk in self._risks if not (is_closed and risk.needs_kill)]

    def _can_replay(self, risks: list[Risk]) -> bool:
        complete = self.journal.complete if self.journal else ()
        return all(risk.is_replayable and risk.component in complete for risk in risks)

    def _refusal(self, risks: list[Risk]) -> str:
        is_node = self._hello["node"]
        option = f"the setting {SETTING} =" if is_node else "--spider-resume"
        choices = [f"{option} replay, which passes the earlier items in again"] * self._can_replay(risks)
        choices += [f"{option} continue, which accepts the loss", "a new run" if is_node else "--fresh"]
        causes = "; ".join(f"{risk.component} {risk.cause}" for risk in risks)
        return f"opening the project again may lose its data: {causes}. Choose {'; or '.join(choices)}"

    def _record(self, is_closed: bool) -> None:
        risks = self._remaining(is_closed)
        refusal = self._refusal(risks) if risks and self._choice == "stop" else ""
        self._save("refusal", refusal)
        names = ", ".join(self.stateful)
        self._save(
            "note", refusal or names and f"a resume starts these again, without what they hold: {names}"
        )
        is_tracked = bool(self._risks or self.journal)
        self._save("closed", "\n" * (is_tracked and is_closed))
        self._save("unclosed", "\n" * (is_tracked and not is_closed))

    def _has(self, name: str) -> bool:
        return self._folder is not None and (self._folder / name).exists()

    def _save(self, name: str, text: str) -> None:
        """Removes the file if `text` is empty."""
        if self._folder and text:
            self._folder.mkdir(0o700, parents=True, exist_ok=True)
            (self._folder / "new").write_text(text, "utf-8")
            (self._folder / "new").replace(self._folder / name)
        elif self._folder:
            (self._folder / name).unlink(missing_ok=True)

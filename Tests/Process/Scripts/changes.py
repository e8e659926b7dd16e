"""`scripts/test --changed` finds the suites that a change can affect, and its table is complete."""

import runpy
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
SCRIPT = runpy.run_path(str(ROOT / "scripts/affected-suites"))
TABLE = SCRIPT["read_table"]()
affected = SCRIPT["affected"]


def test_the_table_knows_every_file():
    files = subprocess.run(["git", "ls-files"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    # The Python suites need no rows, and finding their importers is slow.
    names = [name for name in files.splitlines() if not name.startswith("Tests/Process/")]
    unknown = [name for name in names if SCRIPT["suites_of"](Path(name), TABLE) is None]
    assert not unknown, f"add rows to scripts/suites.toml: {unknown}"


def test_the_table_names_only_paths_and_suites_that_exist():
    assert [path for path in TABLE if not (ROOT / path).exists()] == []
    known = {"all"} | {folder.name for folder in (ROOT / "Tests").rglob("*Tests")}
    suites = {suite for row in TABLE.values() for suite in row}
    assert [suite for suite in suites - known if not (ROOT / suite).is_dir()] == []


def test_a_stage_runs_its_own_suite_first():
    suites = affected(["Sources/MocraEngine/Stages/Documents/DocumentStage.swift"])
    assert suites[0] == "Tests/Process/Documents"
    assert "MocraEngineTests" in suites
    assert "Tests/Process/Cluster" not in suites


@pytest.mark.parametrize("path", ["Sources/New/New.swift", "Sources/MocraEngine/Stages/New/New.swift", "new"])
def test_an_unknown_path_runs_everything(path):
    assert affected(["LICENSE", path]) == ["all"]


def test_a_changed_test_runs_its_suite_and_those_that_import_it():
    assert affected(["Tests/Parsing/MocraExtractionTests/New.swift"]) == ["MocraExtractionTests"]
    assert affected(["Tests/Process/Scripts/builds.py"]) == ["Tests/Process/Scripts"]
    suites = affected(["Tests/Process/Recrawl/shop.py"])
    assert {"Tests/Process/Recrawl", "Tests/Process/Restores"} <= set(suites)

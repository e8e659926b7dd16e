"""The build scripts do no work twice, and use idle cores. Shell scripts stand in for the toolchain."""

import json
import os
import subprocess
from pathlib import Path

import pytest

SCRIPTS = Path(__file__).resolve().parents[3] / "scripts"
WHOLE = "-whole-module-optimization"


@pytest.fixture
def run(tmp_path):
    tools = {"swift": 'env | sort >"$2"', "swiftc": 'printf "%s\\n" "$@"; exit "${STATUS:-0}"'}
    for name, body in tools.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)

    def run(*command, **variables):
        environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", **variables}
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    return run


@pytest.fixture
def compile_module(run, tmp_path):
    def compile_module(*options, module="MocraEngine", **variables):
        arguments = ["-module-name", module, "-output-file-map", tmp_path / "map.json", "-incremental"]
        result = run(SCRIPTS / "swiftc", *arguments, *options, **variables)
        assert result.returncode == int(variables.get("STATUS", 0)), result.stderr
        return result.stdout.splitlines()

    return compile_module


@pytest.mark.variants
def test_a_layer_is_compiled_again_after_a_change_in_any_layer_below(tmp_path):
    command = ["swift", "package", "--scratch-path", tmp_path, "dump-package"]
    package = json.loads(subprocess.run(command, cwd=SCRIPTS.parent, capture_output=True, check=True).stdout)
    [core] = [target for target in package["targets"] if target["name"] == "MocraCore"]
    named = {each["byName"][0] for each in core["dependencies"] if "byName" in each}
    assert {"MocraConfiguration", "MocraExtraction", "MocraHTTP"} <= named


def test_every_build_has_the_same_environment(run, tmp_path):
    script = '. "$0"; step build swift_build "$1"; step_summary'
    from_make = {"MAKELEVEL": "1", "MAKEFLAGS": "", "SHLVL": "2", "PART": "busy"}
    from_make["MOCRA_TEST_SKIPS"] = tmp_path / "skips"
    for variables in ({}, from_make):
        result = run("bash", "-c", script, SCRIPTS / "lib.sh", tmp_path / "environment", **variables)
        assert result.returncode == 0, result
        (tmp_path / "environment").rename(tmp_path / ("make" if variables else "shell"))
    assert (tmp_path / "shell").read_text() == (tmp_path / "make").read_text()


def test_a_module_is_compiled_whole_until_that_has_succeeded(compile_module):
    assert WHOLE in compile_module(STATUS="1")
    first = compile_module()
    assert WHOLE in first and "-incremental" not in first
    second = compile_module()
    assert WHOLE not in second and "-incremental" in second


def test_new_options_discard_the_incremental_record(compile_module, tmp_path):
    compile_module()
    record = tmp_path / "primary.priors"
    record.touch()
    assert WHOLE in compile_module("-g") and not record.exists()


def test_only_the_argument_parser_loses_its_debug_checks(compile_module):
    assert "-DDEBUG" in compile_module("-DDEBUG")
    assert "-DDEBUG" not in compile_module("-DDEBUG", module="ArgumentParser")


@pytest.mark.parametrize(
    ("ticks", "variables", "expected"),
    [
        ("0", {}, 3),
        ("polls * 24", {}, 3),
        ("polls / 2 * 100", {}, 3),
        ("polls * 25", {}, 6),
        ("polls * 800", {}, 6),
        ("polls * 800", {"MOCRA_TEST_JOBS": "2"}, 2),
    ],
)
def test_more_steps_run_at_once_only_while_cores_are_idle(run, tmp_path, ticks, variables, expected):
    # No step ends before the script does, which is after 20 polls. The steps must not keep its pipes open.
    script = """
        exec 2>"$1/errors"
        . "$0"
        logs=$1 formula=$2 polls=0
        idle_ticks() { say "$((formula))"; }
        sleep() { ((++polls < 20)) || { say "${#started_names[@]}" && exit; }; }
        for name in {1..9}; do start_step "$name" tail --pid=$$ -s 0.1 -f /dev/null; done
    """
    result = run("bash", "-c", script, SCRIPTS / "lib.sh", tmp_path, ticks, **variables)
    assert result.stdout.splitlines()[-1:] == [str(expected)], result


STAT = "cpu  1 2 3 4999999995 5 6\ncpu0 1 1 1 1 1\ncpu1 0 1 2 3 4\n"


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"proc/stat": STAT}, 5000000000),
        ({"proc/stat": STAT, "sys/fs/cgroup/cpu.max": "max 100000\n"}, 5000000000),
        ({"proc/stat": STAT, "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n"}, 5000000000),
        ({"proc/stat": STAT, "sys/fs/cgroup/cpu.max": "200000 100000\n"}, 0),
        ({"proc/stat": STAT, "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "200000\n"}, 0),
        ({"proc/stat": STAT + "cpu2 0 0 0 0 0\n"}, 0),
        ({"proc/stat": ""}, 0),
        ({}, 0),
    ],
)
def test_idle_time_counts_only_if_every_core_may_be_used(run, tmp_path, files, expected):
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(text)
    result = run("bash", "-c", '. "$0"; nproc() { say 2; }; idle_ticks "$1"', SCRIPTS / "lib.sh", tmp_path)
    assert (result.returncode, result.stdout) == (0, f"{expected}\n"), result

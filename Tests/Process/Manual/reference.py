"""Compares the manual's flags, keys and routes with the binary's.

Other checks cover the generated pages: scripts/generate-cli-reference finds every flag in cli.md,
ConfigurationLayersTests every single-valued key in configuration.md, and warning_codes.py every code in
warnings.md.
"""

import json
import re
import shlex
import tomllib
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from harness import ROOT, Lab, run_mocra, site_module

GENERATED = ("cli.md", "configuration.md", "warnings.md")
PAGES = {
    path.name: path.read_text()
    # The root's README comes last, so it replaces the manual's index, which has only links.
    for path in [*sorted((ROOT / "docs").rglob("*.md")), ROOT / "README.md"]
    if path.name not in GENERATED
}
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
# The pages that describe the keys below each of these tables.
KEY_PAGES = {
    "downloaders": ["browser.md"],
    "limits": ["api.md"],
    "logger": ["monitoring.md"],
    "modules": [
        *("declared-modules.md", "browser.md", "extraction.md", "lists-and-forms.md", "sessions.md"),
        *("streams.md", "python.md"),
    ],
    "policy": ["dead-letters.md"],
    "proxy": ["proxies.md"],
    "sinks": ["node.md", "network-sinks.md", "s3.md"],
}
# The pages that name routes of a node.
NODE_PAGES = "api.md cluster.md operations.md queues.md sharding.md shared-cache.md".split()
# These look like keys.
TRACE_SPANS = ("raft.propose", "raft.read")
# Maps a table's path, such as "modules.nodes.paginate" or "sinks.csv", to its keys.
Tables = dict[str, set[str]]


def spans(text: str) -> list[str]:
    """The inline code of a page."""
    return [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", FENCE.sub("", text))]


def blocks(text: str, *languages: str) -> list[str]:
    return [code for language, code in FENCE.findall(text) if language in languages]


def expect_none(problems: Iterable[str]) -> None:
    found = sorted(set(problems))
    assert not found, "\n" + "\n".join(found)


def commands(text: str) -> Iterator[list[str]]:
    """The words of each call of mocra or mocra-bench."""
    lines = "".join(blocks(text, "sh", "console")).replace("\\\n", " ").splitlines()
    for line in lines + spans(text):
        for match in re.finditer(r"(?:^|\$ |\$\(|&& |-- )(?=mocra(?:-bench)? )", line):
            lexer = shlex.shlex(line[match.end() :], posix=True, punctuation_chars=True)
            lexer.whitespace_split = True
            words = [*lexer, ";"]
            words = words[: next(index for index, word in enumerate(words) if word[0] in "();<>|&")]
            if words[0] == "mocra-bench" and "--" in words:
                # A benchmark passes the rest to mocra crawl.
                yield ["mocra", "crawl", *words[words.index("--") + 1 :]]
                words = words[: words.index("--")]
            yield words


def flags_of(command: dict[str, Any]) -> set[str]:
    names = [name for argument in command.get("arguments", []) for name in argument.get("names", [])]
    return {("--" if name["kind"] == "long" else "-") + name["name"] for name in names}


def all_flags(command: dict[str, Any]) -> set[str]:
    return flags_of(command).union(*map(all_flags, command.get("subcommands", [])))


def command_problems(command: dict[str, Any], words: list[str]) -> Iterator[str]:
    while children := {child["commandName"]: child for child in command.get("subcommands", [])}:
        if words and words[0] in children:
            command, words = children[words[0]], words[1:]
        elif default := command.get("defaultSubcommand"):
            command = children[default]
        elif words and not words[0].startswith("-"):
            yield f"no command {words[0]}"
            return
        else:
            break
    used = {word.partition("=")[0] for word in words if re.match(r"--?[a-zA-Z]", word)}
    # The argument parser does not know -V, which mocra handles first.
    yield from (f"{command['commandName']} has no {flag}" for flag in used - flags_of(command) - {"-V"})


def test_documented_commands_and_flags_exist(lab: Lab) -> None:
    programs = {
        name: json.loads(run_mocra(str(path), "--experimental-dump-help").stdout)["command"]
        for name, path in (("mocra", lab.binary), ("mocra-bench", Path(lab.binary).with_name("mocra-bench")))
    }
    known = set().union(*map(all_flags, programs.values()))
    calls = [(page, words) for page, text in PAGES.items() for words in commands(text)]
    assert len(calls) > 200, "the calls were not recognized"
    problems = [
        f"{page}: {problem}"
        for page, words in calls
        for problem in command_problems(programs[words[0]], words[1:])
    ]
    for page, text in PAGES.items():
        mentioned = {match[0] for span in spans(text) if (match := re.match(r"--[a-z][\w-]*", span))}
        problems += [f"{page}: no command has {flag}" for flag in mentioned - known]
    expect_none(problems)


def schema_tables(node: dict[str, Any], path: str = "") -> Tables:
    tables = {path: set(node["properties"])} if "properties" in node else {}
    for name, child in node.get("properties", {}).items():
        tables |= schema_tables(child, f"{path}.{name}".lstrip("."))
    return tables


def structured_tables(lab: Lab) -> Tables:
    """The keys that the errors about unknown_keys.toml list."""
    path = lab.directory / "probe.toml"

    def errors(text: str, *command: str) -> str:
        path.write_text(text)
        done = lab.mocra(*command, path, check=False)
        return done.stdout + done.stderr

    listing = errors('sinks = [{ type = "unknown" }]', "config", "check").partition("accepted:")[2]
    types = re.findall(r'"(\w+)"', listing.splitlines()[0])
    node, header, module = Path(__file__).with_name("unknown_keys.toml").read_text().partition("[[modules]]")
    node += "".join(f'[[sinks]]\ntype = "{name}"\nunknown = 1\n' for name in types)
    output = errors(node, "config", "check") + errors(header + module, "check")
    output += errors('modules = [{ name = "a", spider = "a.py", unknown = 1 }]', "config", "check")
    tables: Tables = defaultdict(set)
    for table, keys in re.findall(r" (\S+)\.unknown: no such key, accepted: (.+)", output):
        named = re.sub(r"^sinks\[(\d+)\]", lambda match: f"sinks.{types[int(match[1])]}", table)
        tables[re.sub(r"\[\d+\]", "", named)].update(keys.split(", "))
    assert "jsonl" in types and len(tables) >= len(types) + 28, output
    return dict(tables)


def unknown_keys(tables: Tables, path: str, value: Any) -> Iterator[str]:
    """Tables that are not in `tables`, such as headers, may have any keys."""
    if isinstance(value, list):
        for element in value:
            yield from unknown_keys(tables, path, element)
    elif isinstance(value, dict):
        path = f"sinks.{value['type']}" if path == "sinks" else path
        for key, child in value.items():
            name = f"{path}.{'NAME' if path == 'modules.nodes.fields' else key}".lstrip(".")
            if path in tables and key not in tables[path]:
                yield name
            yield from unknown_keys(tables, name, child)


def dotted_keys(tables: Tables, text: str) -> Iterator[str]:
    """Names such as `frontier.max_pages` that start with a section. Swift's members have capitals."""
    settings = re.findall(r"--set[ =]'?([\w.]+)=", text)
    for span in spans(text) + settings:
        match = re.fullmatch(r"\[*([a-z_]+(?:\.[a-z_0-9]+)+)\]*(?: ?=.*)?", span)
        if (
            match
            and match[1] not in TRACE_SPANS
            and not re.search(r"\.(c|jsonl?|toml|yaml|\d+\.\w+)$", match[1])
        ):
            name = "modules." + match[1] if match[1].startswith("options.") else match[1]
            if name.partition(".")[0] in tables[""]:
                yield name


def test_documented_keys_exist(lab: Lab) -> None:
    tables = schema_tables(json.loads(lab.mocra("config", "schema").stdout)) | structured_tables(lab)
    names = set().union(*tables.values())
    problems = []
    for page, text in PAGES.items():
        values = list(map(tomllib.loads, blocks(text, "toml")))
        # Profiles are no configuration. Documents/profiles.py runs their example.
        values = [each for each in values if "profiles" not in each]
        # An excerpt of a module starts with one of the module's keys.
        values = [each if tables[""] & set(each) else {"modules": each} for each in values]
        for name in dotted_keys(tables, text):
            values.append(tomllib.loads(f"{name} = 1"))
        problems += [f"{page}: no key {name}" for name in unknown_keys(tables, "", values)]
        for rows in re.findall(r"^\| (?:Edge key|Key)\b.*\n((?:\|.*\n)+)", text, re.MULTILINE):
            cells = "".join(row.split("|")[1] for row in rows.splitlines())
            problems += [f"{page}: no key {key}" for key in spans(cells) if key.split(".")[-1] not in names]
    expect_none(problems)


def test_keys_of_structured_tables_are_documented(lab: Lab) -> None:
    problems = []
    for table, keys in structured_tables(lab).items():
        pages = KEY_PAGES[table.partition(".")[0]]
        code = [piece for page in pages for piece in spans(PAGES[page]) + blocks(PAGES[page], "toml")]
        missing = keys - set(re.findall(r"\w+", " ".join(code)))
        problems += [f"{table}.{key} is not in {' or '.join(pages)}" for key in missing]
    expect_none(problems)


def routes(text: str) -> Iterator[tuple[str, str]]:
    """Methods and paths, from `GET /a`, `/b` and from `GET`, `PUT /a`, and from the examples with curl."""
    method = "(?:GET|PUT|POST|PATCH|DELETE)"
    pattern = rf"((?:`{method}`, )*`{method}) (/[^`]*`(?:, `/[^`]*`)*)"
    for methods, paths in re.findall(pattern, " ".join(text.split())):
        for name in re.findall(method, methods):
            yield from ((name, path) for path in re.findall(r"(?:^|, `)(/[^`?]*)", paths))
    for line in "".join(blocks(text, "sh")).replace("\\\n", " ").splitlines():
        if match := re.search(r'(?:-X (\w+) )?"\$api(/[^"?]*)', line):
            yield match[1] or ("POST" if "--json" in line else "GET"), match[2]


def describes(documented: tuple[str, str], served: tuple[str, str]) -> bool:
    """A placeholder on either side matches any segment."""
    ours, theirs = documented[1].split("/"), served[1].split("/")
    return (
        documented[0] == served[0]
        and len(ours) == len(theirs)
        and all(
            a == b or a.isupper() or a == "*" or b.startswith("{") for a, b in zip(ours, theirs, strict=True)
        )
    )


def test_routes_exist_and_are_documented(lab: Lab) -> None:
    node = lab.node("node", {"modules": [site_module("idle", "http://127.0.0.1:1/")]}).start()
    paths = node.get("/openapi.json")["paths"]
    served = [(method.upper(), path) for path, methods in paths.items() for method in methods]
    documented = [(page, route) for page in NODE_PAGES for route in routes(PAGES[page])]
    listed = [route for text in PAGES.values() for route in routes(text)]
    expect_none(
        [
            f"{page}: no route {route}"
            for page, route in documented
            if not any(describes(route, s) for s in served)
        ]
        + [f"no page has {route}" for route in served if not any(describes(d, route) for d in listed)]
    )

"""`mocra crawl -h` and `mocra help TOPIC`."""

import re
import shlex

from Commands.support import Lab, run


def flags(text: str) -> list[str]:
    return re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.MULTILINE)


def topics(lab: Lab) -> list[str]:
    return re.findall(r"\w+", run(lab, "crawl", "-h").stdout.partition("group:")[2])


def test_the_short_help_of_crawl_has_a_whole_sentence_for_each_option(lab: Lab) -> None:
    rows = [line for line in run(lab, "crawl", "-h").stdout.splitlines() if line.startswith("  -")]
    assert len(rows) == 13, rows
    assert all(re.search(r"  [A-Z][^…]+\.$", row) for row in rows), rows


def test_the_topics_show_each_option_of_crawl_once(lab: Lab) -> None:
    shown = {topic: flags(run(lab, "help", topic).stdout) for topic in topics(lab)}
    every = set(flags(run(lab, "crawl", "--help").stdout)) - {"--help", "--version"}
    assert sorted(flag for group in shown.values() for flag in group) == sorted(every)
    assert all(0 < len(group) <= 12 for group in shown.values()), shown
    assert shown["politeness"] == ["--delay", "--concurrency", "--robots", "--patience"]


def test_each_topic_has_examples_that_parse_and_use_its_options(lab: Lab) -> None:
    for topic in topics(lab):
        text = run(lab, "help", topic).stdout
        examples = re.findall(r"^Example: mocra ([^|\n]+)", text, re.MULTILINE)
        assert examples, text
        for words in map(shlex.split, examples):
            assert set(words) & set(flags(text)), words
            # The parser reports the first option that it does not know, and starts no crawl.
            assert "Unknown option '--zzz'" in run(lab, *words, "--zzz", code=2).stderr, words


def test_a_topic_can_be_named_in_several_ways(lab: Lab) -> None:
    text = run(lab, "help", "scope").stdout
    for words in (["crawl", "scope"], ["limits"], ["Scope"], ["scope", "-h"], ["depth"], ["--depth"]):
        assert run(lab, "help", *words).stdout == text
    assert run(lab, "help", "-o").stdout == run(lab, "help", "output").stdout


def test_help_still_explains_commands(lab: Lab) -> None:
    # "modules" is also in the title of a topic.
    for words in ([], ["crawl"], ["modules"], ["dlq", "requeue"]):
        assert run(lab, "help", *words).stdout == run(lab, *words, "--help").stdout


def test_an_unknown_topic_is_a_usage_error_with_a_hint(lab: Lab) -> None:
    assert "did you mean output?" in run(lab, "help", "ouput", code=2).stderr
    assert "the topics are seeds, " in run(lab, "help", "crawl", "zzzzzzzz", code=2).stderr
    assert "one topic" in run(lab, "help", "seeds", "scope", code=2).stderr

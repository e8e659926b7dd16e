"""A folder of documents follows a real application through seeded edits, additions, moves and deletions."""

import json
import random
import re
import shutil

import pytest
from Applications.installations import MediaWiki, WordPress
from Content.sites import FAST, run, start, wait_until

PAGE_COUNT = 24
NEXT_WEEK = "header('Date: ' . gmdate('D, d M Y H:i:s', time() + 8 * 86400) . ' GMT');"


def prose(dice):
    words = ["".join(dice.choices("aeioulmnrst", k=6)) for _ in range(90)]
    return ". ".join(" ".join(words[start : start + 10]) for start in range(0, 90, 10)) + "."


class Blog(WordPress):
    def __init__(self, lab):
        super().__init__(lab, [])
        self.php("$wp_rewrite->set_permalink_structure('/%postname%/'); flush_rewrite_rules(false);")
        self.seed, self.settings_file = self.url + "/", self.root / "wp-config.php"

    def address(self, name):
        return f"{self.url}/{name.lower()}/"

    def apply(self, steps):
        self.php(
            f"foreach (json_decode('{json.dumps(steps)}') as [$action, $name, $value]) {{"
            "$id = get_page_by_path(strtolower($name), OBJECT, 'post')->ID ?? 0;"
            "match ($action) {"
            # A post that is imported with its old date is new too.
            "'add' => wp_insert_post(['post_title' => $name, 'post_content' => $value, 'post_author' => 1,"
            "'post_status' => 'publish', 'post_date' => date('Y-m-d H:i:s', 1e9 + crc32($name) % 9999)]),"
            "'edit' => wp_update_post(['ID' => $id, 'post_content' => $value]),"
            "'move' => wp_update_post(['ID' => $id, 'post_name' => strtolower($value)]),"
            "'delete' => wp_trash_post($id) }; }"
        )


class Wiki(MediaWiki):
    """Only a category leads to its articles."""

    def __init__(self, lab):
        super().__init__(lab, [])
        self.seed = self.address("Main_Page")
        self.settings_file = self.root / "LocalSettings.php"
        with self.settings_file.open("a") as file:
            print("$wgGroupPermissions['*']['read'] = true;", file=file)
        self.script("edit", "Category:Notes", input="All notes.")
        self.script("edit", "Main Page", input="[[:Category:Notes]]")

    def address(self, name):
        return f"{self.url}/index.php?title={name}"

    def apply(self, steps):
        for action, name, value in steps:
            if action == "move":
                self.script("moveBatch", input=f"{name}|{value}")
            elif action == "delete":
                self.script("deleteBatch", input=name)
            else:
                self.script("edit", name, input=f"{value}\n\n[[Category:Notes]]")
        self.script("runJobs", "--quiet")


def documents(folder):
    """The text of each file by its URL."""
    texts = [path.read_text() for path in folder.rglob("*.md")]
    found = {re.search(r'url: "(.*)"', text)[1]: text for text in texts}
    assert len(found) == len(texts), "a URL has two files"
    return found


def snapshot(folder):
    return {path.relative_to(folder): path.is_dir() or path.read_text() for path in folder.rglob("*")}


def command(site, name, *flags):
    places = (f"--markdown-dir={name}", f"--state={name}.state", "-o", f"{name}.jsonl")
    return ("crawl", site.seed, *FAST, "--documents", "--json", *places, *flags)


def crawl_anew(lab, site):
    shutil.rmtree(lab.directory / "new", ignore_errors=True)
    run(lab, *command(site, "new", "--fresh"))
    return lab.directory / "new"


def kill_a_pass(lab, site, request_count):
    def served():
        return site.log.read_text().count("]: GET ")

    end = served() + request_count
    process = start(lab, *command(site, "mirror", "--changes", "--delay=100"))
    wait_until("the requests", lambda: served() >= end or process.poll() is not None)
    process.kill()
    process.wait()


@pytest.mark.slow
@pytest.mark.applications
@pytest.mark.unshare("--net")
@pytest.mark.parametrize("kind", [Blog, Wiki])
def test_a_folder_follows_its_site(lab, kind):
    seed = lab.options.seed or random.randrange(1 << 30)
    print(f"--seed={seed}")
    dice, site, mirror = random.Random(seed), kind(lab), lab.directory / "mirror"
    unused = iter(f"Note{first}{second}" for first in "abcdefgh" for second in "abcdefgh")
    names = [next(unused) for _ in range(PAGE_COUNT)]
    site.apply([("add", name, prose(dice)) for name in names])
    kill_a_pass(lab, site, dice.randrange(3, PAGE_COUNT))
    run(lab, *command(site, "mirror", "--changes"))
    assert snapshot(mirror) == snapshot(crawl_anew(lab, site))

    for ending in ("none", "resume", "new pass", "resume"):
        *edited, moved, deleted = dice.sample(names, 4)
        added, target = next(unused), next(unused)
        steps = [("edit", name, prose(dice)) for name in edited]
        site.apply([*steps, ("add", added, prose(dice)), ("move", moved, target), ("delete", deleted, "")])
        names = [name for name in names if name not in (moved, deleted)] + [added, target]
        if ending != "none":
            kill_a_pass(lab, site, dice.randrange(2, 9))
        again = ("crawl", "--resume=mirror.state", "--json", "--delay=0")
        done = run(lab, *(again if ending == "resume" else command(site, "mirror", "--changes")))
        summary = json.loads(done.stdout)
        assert summary["requests"] < PAGE_COUNT and "full_pass" not in done.stdout, summary
        found, expected = documents(mirror), documents(crawl_anew(lab, site))
        for name in (*edited, added, target):
            assert found[site.address(name)] == expected[site.address(name)]
        assert site.address(moved) not in found and site.address(deleted) not in found
        assert {site.address(name) for name in names} <= set(found)

    site.settings_file.write_text(site.settings_file.read_text().replace("<?php", "<?php " + NEXT_WEEK, 1))
    # PHP's cache looks at a file again only after a moment.
    wait_until("the new date", lambda: "a week ago" in run(lab, *command(site, "mirror", "--changes")).stdout)
    assert snapshot(mirror) == snapshot(crawl_anew(lab, site))

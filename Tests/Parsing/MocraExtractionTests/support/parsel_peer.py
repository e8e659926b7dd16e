"""parsel, which Scrapy asks pages with, as a peer of our CSS selectors.

  parsel_peer.py < LINES

Reads a line with a JSON list of selectors, then a path of a page a line. Writes for each page a line: for
each selector how many it finds and the sum of the bytes of what it finds, as COUNT:SUM, or "refused", or
"late": on pages with tens of thousands of siblings libxml2 takes minutes for some questions.

Of an element its name, class and href count, since the trees below differ; of attributes all; of texts all
but white space at their ends, which HTML sets elsewhere, or nowhere.
"""
import json
import multiprocessing
import multiprocessing.pool
import os
import sys
import time


from cssselect import SelectorError
from parsel import Selector


# For all questions about a page.
SECONDS_MAX = 30

# Texts that know where they stand.
Selector._lxml_smart_strings = True


def text(found):
    """None for what does not count."""
    root = found.root
    if not isinstance(root, str):
        return "|".join([root.tag, root.get("class") or "", root.get("href") or ""])
    if root.is_attribute:
        return str(root)
    return root.strip(" \n\t\r\f") or None


def answer(page, selector):
    try:
        found = [found for found in map(text, page.css(selector)) if found is not None]
    except (ValueError, SelectorError):
        return "refused"
    return f"{len(found)}:{sum(''.join(found).encode())}"


def answer_all(selectors, path, pipe):
    with open(path, "rb") as file:
        page = Selector(body=file.read(), encoding="utf-8", type="html")
    for selector in selectors:
        pipe.send(answer(page, selector))


def answers_in_time(selectors, path):
    """In a process of its own, since nothing else ends libxml2."""
    ours, theirs = multiprocessing.Pipe(duplex=False)
    process = multiprocessing.Process(target=answer_all, args=(selectors, path, theirs))
    process.start()
    theirs.close()
    end = time.monotonic() + SECONDS_MAX
    answers = []
    while len(answers) < len(selectors) and ours.poll(max(0, end - time.monotonic())):
        answers.append(ours.recv())
    process.kill()
    process.join()
    ours.close()
    return answers + ["late"] * (len(selectors) - len(answers))


def main():
    selectors = json.loads(sys.stdin.readline())
    paths = [line.rstrip("\n") for line in sys.stdin]
    with multiprocessing.pool.ThreadPool(os.cpu_count()) as pool:
        for answers in pool.imap(lambda path: answers_in_time(selectors, path), paths):
            print(*answers, flush=True)


main()

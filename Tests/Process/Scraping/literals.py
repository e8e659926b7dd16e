"""The literals of a dense script take bounded memory."""

import json
import os
import subprocess

from harness import MOCRA
from Scraping.rig import Case, page


class ScriptLiterals(Case):
    def dense(self, count):
        return self.site(lambda request: page(f"<script>S=[0];{'S=[1];' * (count - 1)}</script>")).url

    def test_first_match_of_a_dense_page(self):
        flags = ["--allow-private", "--no-state", "--quiet", "--loops", "1", "--select", "a=js:S"]
        command = [MOCRA, "crawl", self.dense(1_600_000), *flags]
        with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=self.folder) as process:
            item = json.loads(process.stdout.read())
            peak_kib = os.wait4(process.pid, 0)[2].ru_maxrss
        self.assertEqual(item["a"], [0])
        self.assertLess(peak_kib, 300 << 10)

    def test_search_at_the_limit(self):
        run = self.crawl(self.dense(100_000), "--select", "a=js:S >> json:$[0]")
        self.assertEqual(run.values("a"), [0], run.log)

    def test_search_over_the_limit(self):
        for selector in ("js:S >> json:$[0]", "css:script >> json:$[0]"):
            run = self.crawl(self.dense(100_001), "--select", f"a={selector}")
            self.assertIn("limit of 100000 script literals", run.log)

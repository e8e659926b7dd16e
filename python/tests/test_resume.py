import importlib.util
import tempfile

import pytest
import scrapy
from mocra_crawler._scrapy.journal import Journal
from mocra_crawler._scrapy.risks import risks_of

SOURCE = """
RESET = "TRUNCATE rows"
class Database:
    def reset(self):
        self.run(RESET)
class Other:
    def open_spider(self):
        self.rows.drop()
class Subject:
    def open_spider(self):
        {}
    def process_item(self, item):
        {}
    def close_spider(self):
        {}
"""
HOLD = "self.rows.append(item)"
COMMIT = "self.db.commit()"
STORE = f"self.db.execute(item); {COMMIT}"
COUNT = "self.db.execute(item); self.n += 1\n"
REPLACE = "DataFrame(self.rows).to_sql('rows', self.db, if_exists='replace')"


@pytest.mark.parametrize(
    ("opening", "working", "closing", "expected"),
    [
        ("self.db.execute(f'DELETE FROM {self.table}')", "", "", "erases"),
        ("self.db.execute(f'DELETE FROM rows {self.where}')", "", "", None),
        ("self.db.execute('delete from rows where old')", "", "", None),
        ("'Drop table rows by hand.'", "", "", None),
        ("self.db = Database(); self.db.reset()", "", "", "erases"),
        ("self.db = Database()", "", "", None),
        ("self.rows.delete_many({})", "", "", "erases"),
        ("self.file = open('a', 'w')", "self.file.write(item)", "self.file.close()", None),
        ("", HOLD, "json.dump(self.rows, open('a', 'w'))", "collects"),
        ("", HOLD, "json.dump(self.rows, open('a', 'a'))", "holds"),
        ("self.rows = json.load(file)", HOLD, "json.dump(self.rows, open('a', 'w'))", "holds"),
        ("", "self.seen.add(item)", "print(len(self.seen))", None),
        ("", "self.db.add(item)", "self.db.commit()", "commits"),
        ("", "self.db.add(item); self.db.commit()", "self.db.commit()", None),
        ("", "with self.db: self.db.execute(item)", "self.db.commit()", None),
        ("", "self.page += 1; url = f'/{self.page}'; yield Request(url)", "", "builds"),
        ("", "self.count += 1; print(self.count); yield Request(item)", "", None),
        ("", f"{COUNT}if self.n % 100 == 0: {COMMIT}", COMMIT, "holds"),
        ("", f"{COUNT}if self.n >= 100: self.close_spider()", COMMIT, "holds"),
        ("", f"{COUNT}if self.n < 100: return item\n{COMMIT}", COMMIT, "holds"),
        ("", f"{COUNT}if self.n % 100 == 0: print(self.n)\n{COMMIT}", COMMIT, None),
        ("", f"self.n += 1\nif self.n < 100: {STORE}", COMMIT, None),
        ("", "self.rows = pd.concat([self.rows, item])", REPLACE, "collects"),
        ("", "self.rows += [item]", REPLACE, "collects"),
        ("", "self.n += 1", "json.dump(self.n, open('a', 'w'))", None),
        ("self.options = json.load(file); self.db = connect(self.options)", HOLD, REPLACE, "collects"),
        ("old = json.load(file); self.rows.extend(old['rows'])", HOLD, REPLACE, "holds"),
        ("", HOLD, "old = json.load(file); json.dump(old + self.rows, open('a', 'w'))", "holds"),
        ("os.remove('done.flag')", STORE, "open('done.flag', 'w')", None),
        ("self.end = Path('end.txt'); self.end.unlink()", STORE, "self.end.write_text('')", None),
        ("os.remove('a.txt')", "open('a.txt', 'a').write(item)", "", "erases"),
        ("self.path.unlink(); connect(self.path)", STORE, "", "erases"),
        ("shutil.rmtree('out')", "open(f'out/{item}', 'w')", "", "erases"),
        ("os.remove(settings['STORE'])", STORE, "", "removes"),
        ("", f"self.seen.add(item); {STORE}", f"print(len(self.seen)); {COMMIT}", None),
        ("", HOLD, "print(self.rows, file=open('a', 'w'))", "collects"),
        ("", HOLD, "print(self.db.insert_many(self.rows))", "holds"),
    ],
)
def test_evidence_of_danger(tmp_path, opening, working, closing, expected):
    risks = risks_in(tmp_path, opening, working, closing)
    assert [risk.cause.split()[0] for risk in risks] == [expected] * bool(expected)


@pytest.mark.parametrize(
    ("opening", "working", "closing", "line", "is_replayable"),
    [
        ("Database().reset()", STORE, "", 5, True),
        ("os.remove('a.db'); connect('a.db')", STORE, "", 11, True),
        ("os.remove('a.db'); connect('b.db')", STORE, "", 11, False),
        ("", f"{COUNT}if self.n % 100 == 0: {COMMIT}", COMMIT, 14, False),
        ("", HOLD, REPLACE, 15, True),
        ("", f"{HOLD}; {STORE}", REPLACE, 15, False),
        ("", "self.page += 1; yield Request(self.page)", "", 13, False),
    ],
)
def test_a_risk_names_its_line_and_allows_only_a_safe_replay(
    tmp_path, opening, working, closing, line, is_replayable
):
    (risk,) = risks_in(tmp_path, opening, working, closing)
    assert risk.cause.endswith(f"(subject.py:{line})")
    assert risk.is_replayable == is_replayable


class Collector:
    def __init__(self, crawler):
        crawler.signals.connect(self.take, scrapy.signals.item_scraped)
        crawler.signals.connect(receiver=self.finish, signal=scrapy.signals.spider_closed)

    def take(self, item):
        self.rows.append(item)

    def finish(self):
        self.path.write_text(str(self.rows))


class Tidier(Collector):
    def finish(self):
        self.db.execute("drop table scratch")


@pytest.mark.parametrize(("kind", "expected"), [(Collector, ["collects"]), (Tidier, [])])
def test_a_receiver_of_any_name_belongs_to_the_phase_of_its_signal(kind, expected):
    assert [risk.cause.split()[0] for risk in risks_of(kind)] == expected


def risks_in(tmp_path, opening, working, closing):
    working = working.replace("\n", "\n        ")
    path = tmp_path / "subject.py"
    path.write_text(SOURCE.format(*(text or "pass" for text in (opening, working, closing))))
    spec = importlib.util.spec_from_file_location("subject", path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return list(risks_of(module.Subject, is_spider="Request" in working))


def test_a_journal_that_is_cut_anywhere_keeps_its_whole_pages():
    with tempfile.TemporaryFile() as file:
        journal = Journal(file, object, {"Store"})
        for n in range(3):
            journal.add({"Store": journal.encode("Store", {"n": (n,)})}, f"text {n}")
            journal.end_page(f"page {n}")
        file.seek(0)
        whole = file.read()
    for size in range(len(whole) + 1):
        with tempfile.TemporaryFile() as file:
            file.write(whole[:size])
            count = whole[:size].count(b"\n")
            journal = Journal(file, object, {"Store"})
            assert list(journal.items("Store")) == [{"n": (n,)} for n in range(count)]
            assert journal.begin_page("page 1") == ["text 1"] * (count > 1)
            assert journal.complete == {"Store"}


def test_an_item_that_is_no_data_rules_out_a_replay():
    with tempfile.TemporaryFile() as file:
        journal = Journal(file, object, {"Store"})
        journal.add({"Store": journal.encode("Store", {"id": object()})}, None)
        journal.end_page("page")
        assert not Journal(file, object, {"Store"}).complete


class Row(scrapy.Item):
    pass


def test_a_field_that_an_earlier_worker_declared_is_restored():
    with tempfile.TemporaryFile() as file:
        journal = Journal(file, object, {"Store"})
        Row.fields["size"] = scrapy.Field()
        journal.add({"Store": journal.encode("Store", Row(size=1))}, None)
        journal.end_page("page")
        Row.fields.clear()
        assert [dict(item) for item in journal.items("Store")] == [{"size": 1}]

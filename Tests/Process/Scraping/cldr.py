"""CLDR's own numbers and dates, on pages that declare their locale, are read right or left null.

`pytest -s` prints the share of nulls.
"""

import collections
import datetime
import html
import math
from decimal import Decimal

from babel import Locale, dates, numbers, units
from babel.core import get_global
from Scraping.rig import Case, Reply

TAGS = """
    af am ar ar-EG ar-MA ar-SA az be bg bn bs ca cs cy da de de-AT de-CH el en en-AU en-CA en-DE en-GB en-IN
    en-US en-ZA es es-419 es-AR es-CL es-CO es-ES es-MX es-PE es-US et eu fa fi fil fr fr-CA fr-CH ga gl gu ha
    he hi hr hu hy id is it it-CH ja ka kk km kn ko ky lo lt luo lv mk ml mn mr ms my nb ne nl nl-BE pa pl ps
    pt pt-BR pt-PT ro ru si sk sl sq sr sr-Latn sv sw ta te th tr uk ur uz vi yue zh zh-Hant zh-TW zu
""".split()
TYPES = {"number": "float", "integer": "int", "price": "float", "measurement": "float", "compact": "float"}
TYPES |= {"date": "time", "time": "time"}
# No two of a date's numbers are equal, so that any other order gives another date.
DAYS = [datetime.date(2024, month, 13 - month if month % 2 else month + 12) for month in range(1, 13)]


def number_samples(locale):
    for text in ("7", "0.125", "1.085", "19.99", "52.231", "1299", "85000", "-4321", "1234.5", "1234567.891"):
        for system in ("latn", "default"):
            yield "number", numbers.format_decimal(text, locale=locale, numbering_system=system), text
    for value in (12, 1299, 85000, 1234567):
        yield "integer", numbers.format_decimal(value, locale=locale), value
    region = locale.territory or get_global("likely_subtags").get(locale.language, "").rpartition("_")[2]
    for currency in [*numbers.get_territory_currencies(region)[:1], "USD", "EUR", "JPY", "VND", "KWD"]:
        for text in ("12.345", "1299", "568000"):
            value = round(Decimal(text), numbers.get_currency_precision(currency))
            yield "price", numbers.format_currency(value, currency, locale=locale), value
    for unit in ("length-kilometer", "mass-kilogram", "volume-liter"):
        for text in ("1.859", "85000"):
            yield "measurement", units.format_unit(Decimal(text), unit, "short", locale=locale), text
    for value in (digits * 10**power for power in range(2, 13) for digits in (12, 50)):
        for style in ("short", "long"):
            text = numbers.format_compact_decimal(value, format_type=style, locale=locale, fraction_digits=3)
            yield "compact", text, value
    for value in (12_000, 2_500_000, 3_000_000_000):
        # Babel also counts the zeros of a pattern's negative form, and then prints another amount.
        if ";" not in locale.compact_currency_formats["short"]["other"]["1000000000"].pattern:
            text = numbers.format_compact_currency(value, "EUR", locale=locale, fraction_digits=3)
            yield "compact", text, value


def date_samples(locale):
    for day in DAYS:
        for style in ("short", "medium", "long", "full"):
            yield "date", dates.format_date(day, style, locale), f"{day}T00:00"
    for hour in (0, 9, 12, 14, 21):
        moment = datetime.datetime(2024, 3, 25, hour, 30)
        for style in ("short", "medium"):
            yield "time", dates.format_datetime(moment, style, locale=locale), f"{moment:%FT%H:%M}"


def samples(tag):
    """For each kind of value, its texts and what they mean."""
    locale = Locale.parse(tag, sep="-")
    kinds = collections.defaultdict(dict)
    for kind, text, meant in [*number_samples(locale), *date_samples(locale)]:
        kinds[kind].setdefault(text, meant)
    return kinds


def is_right(value, meant):
    return value.startswith(meant) if isinstance(value, str) else math.isclose(value, float(meant))


class CLDR(Case):
    def read(self, tags):
        """Each value has a field of its own, so that no other value decides it."""
        pages = {tag: samples(tag) for tag in tags}

        def answer(request):
            tag = request.path[1:]
            cells = (
                f"<p id={kind}{index}>{html.escape(text)}"
                for kind, texts in pages.get(tag, {}).items()
                for index, text in enumerate(texts)
            )
            links = "".join(f"<a href={each}></a>" for each in pages if not tag)
            text = f"<!doctype html><html lang='{tag}'><title>{tag}</title>{links}{''.join(cells)}"
            return Reply(text.encode(), type="text/html; charset=utf-8")

        fields = "".join(
            f'{kind}{index} = {{ css = "#{kind}{index}", type = "{TYPES[kind]}" }}\n'
            for kind in TYPES
            for index in range(max(len(kinds[kind]) for kinds in pages.values()))
        )
        steps = f'follow = [{{ css = "a" }}]\n[modules.nodes.fields]\ntag = "css:title"\n{fields}'
        run = self.scrape(self.site(answer), steps)
        items = {item["tag"]: item for item in run.items}
        self.assertEqual(sorted(items), sorted(tags), run.log)
        counts, nulls, wrong = collections.Counter(), collections.Counter(), []
        for tag, kinds in pages.items():
            for kind, texts in kinds.items():
                for index, (text, meant) in enumerate(texts.items()):
                    value = items[tag][f"{kind}{index}"]
                    counts[kind] += 1
                    nulls[kind] += value is None
                    if value is not None and not is_right(value, meant):
                        wrong.append(f"{tag}: {text!r} is {meant}, not {value}")
        print(f"\n{len(tags)} locales, {counts.total()} values, {len(wrong)} wrong, {nulls.total()} null")
        print(", ".join(f"{kind} {nulls[kind] / counts[kind]:.0%} of {counts[kind]}" for kind in TYPES))
        self.assertFalse(wrong, "\n".join(wrong))
        return nulls.total() / counts.total()

    def test_widely_used_locales(self):
        self.assertLess(self.read(TAGS), 0.25)

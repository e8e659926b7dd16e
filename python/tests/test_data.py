import enum
import json
import random
import sys
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from decimal import Decimal
from zoneinfo import ZoneInfo

import attrs
import pydantic
import pytest
import scrapy
from mocra_crawler import Request, Spider
from mocra_crawler._context import ContextCodec
from mocra_crawler._data import encode_item
from mocra_crawler.testing import call, page

URL = "https://shop.example/"


@dataclass(frozen=True)
class Tea:
    name: str
    tags: list = field(default_factory=list)


class Colour(enum.Enum):
    GREEN = 1


class Row(scrapy.Item):
    name = scrapy.Field()


@attrs.define
class Tin:
    tea: Tea


class Model(pydantic.BaseModel):
    name: str


class Echo(Spider):
    name = "echo"

    def parse(self, response):
        return self.value

    async def later(self, response, name):
        yield Tea(name)


def random_value(chance, depth=0):
    leaves = [None, True, 2**70, 0.1, "", "é\ud800\0", b"\xff", Decimal("1.10"), date(2024, 2, 29)]
    leaves += [datetime(2024, 1, 1, tzinfo=UTC), {1, "a"}, frozenset([(1, 2)])]
    if depth == 3 or chance.random() < 0.3:
        return chance.choice(leaves)
    values = [random_value(chance, depth + 1) for _ in range(chance.randrange(4))]
    keyed = {chance.choice(["a", "$", 1, None, (1, 2)]): value for value in values}
    return chance.choice([values, tuple(values), keyed, Tea("x", values)])


def test_context_survives_with_its_types():
    chance, codec = random.Random(1), ContextCodec(Echo)
    for _ in range(2_000):
        value = random_value(chance)
        decoded = codec.decode(codec.encode(value))
        assert decoded == value and type(decoded) is type(value)


@pytest.mark.parametrize("name", ["Spider", "random", "os.system", "Missing"])
def test_context_creates_only_dataclasses(name):
    with pytest.raises(TypeError, match="no longer has"):
        ContextCodec(Echo).decode(json.dumps({"$": ["dataclass", [name, {}]]}))


@pytest.mark.parametrize(
    "value",
    [
        Colour.GREEN,
        Counter("aab"),
        defaultdict(list, a=[1]),
        datetime(2024, 10, 27, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin")),
        Row(name=Row(name="a")),
        Tin(Tea("a")),
        Model(name="a"),
    ],
)
def test_context_keeps_the_class_of(value):
    codec = ContextCodec(Echo)
    assert repr(codec.decode(codec.encode(value))) == repr(value)


@pytest.mark.parametrize("tag", ["item", "enum"])
@pytest.mark.parametrize("name", [["random", "Random"], ["os", "system"], ["this", "s"]])
def test_context_creates_and_imports_nothing_else(tag, name):
    with pytest.raises(TypeError, match="no longer has"):
        ContextCodec(Echo).decode(json.dumps({"$": [tag, [*name, {}]]}))
    assert "this" not in sys.modules


def test_attrs_and_pydantic_objects_are_items():
    items = call(Echo(value=[Tin(Tea("a")), Model(name="b")]).parse, page(URL)).items
    assert items == [{"tea": {"name": "a", "tags": []}}, {"name": "b"}]


def test_items_are_valid_json_on_one_line():
    item = {"n": float("nan"), "s": "a\n\ud83d", "d": date(2024, 1, 2), "p": Decimal("1.10"), "t": Tea("x")}
    assert (
        encode_item(item)
        == '{"n":null,"s":"a\\n\ufffd","d":"2024-01-02","p":"1.10","t":{"name":"x","tags":[]}}'
    )


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("text", "not a str"),
        ({"name": page(URL, "<p>").css("p")}, r"call \.get\(\)"),
        (Request(URL, lambda response: None), "not a method of the spider"),
        (Request(URL, Echo().parse), "not a method of the spider"),
        (Request(URL, cb_kwargs={"page": page(URL)}), "cannot hold a Response"),
        (Request(URL, meta={"text": "x" * (1 << 20)}), "accepted: 1,048,576"),
        (Request(URL, meta={"proxy": "http://proxy.example"}), "use --proxy"),
    ],
)
def test_what_cannot_be_stored_fails_in_a_test_too(value, message):
    with pytest.raises((TypeError, ValueError), match=message):
        call(Echo(value=value).parse, page(URL))


def test_a_request_leads_to_its_callback():
    spider = Echo(start_urls=URL)
    assert [request.url for request in call(spider.start).requests] == [URL]
    spider.value = page(URL).follow("a", spider.later, cb_kwargs={"name": "Assam"}, meta={"splash": True})
    output = call(spider.parse, page(URL))
    assert [warning.subject for warning in output.warnings] == ["splash"]
    (request,) = output.requests
    assert call(request.callback, page(request)).items == [{"name": "Assam", "tags": []}]

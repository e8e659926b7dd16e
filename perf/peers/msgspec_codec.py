"""Times msgspec on a type of `mocra-bench codec`. Usage: msgspec_codec.py TYPE HEX ITERATIONS"""

import itertools
import json
import sys
import time
from collections.abc import Callable
from typing import Any

import msgspec


class Flat(msgspec.Struct, rename="camel"):
    id: int
    sensor: str
    value: float
    is_valid: bool
    time: int
    unit: str | None = None


class Customer(msgspec.Struct):
    name: str
    email: str
    country: str


class Line(msgspec.Struct):
    sku: str
    title: str
    quantity: int
    price: float


class Nested(msgspec.Struct):
    id: int
    customer: Customer
    note: str
    tags: list[str]
    lines: list[Line]
    scores: list[int]


class Floats(msgspec.Struct):
    id: int
    values: list[float]


def nanoseconds(function: Callable[[Any], object], argument: object) -> float:
    iterations = int(sys.argv[3])
    function(argument)
    start = time.process_time_ns()
    for _ in itertools.repeat(None, iterations):
        function(argument)
    return (time.process_time_ns() - start) / iterations


TYPES: dict[str, type[msgspec.Struct]] = {"flat": Flat, "nested": Nested, "floats": Floats}
data = bytes.fromhex(sys.argv[2])
decode = msgspec.msgpack.Decoder(TYPES[sys.argv[1]]).decode
encode = msgspec.msgpack.Encoder().encode
print(json.dumps({"encode_ns": nanoseconds(encode, decode(data)), "decode_ns": nanoseconds(decode, data)}))

"""Random typed values from msgspec and msgpack. Usage: schemas_peer.py make|check map|array SEED COUNT

`make` prints two lines for each value: its schema in prefix notation with the sum of its integers, and its
encoding. `check` reads one encoding for each of the same values, and fails if one decodes differently.
"""

import datetime
import random
import sys
import uuid

import msgpack
import msgspec

action, form, seed, count = sys.argv[1:]
rng = random.Random(int(seed))
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
SCALARS = {
    "int": (int, lambda: rng.randrange(-(2**63), 2**63) >> rng.randrange(64)),
    "uint64": (int, lambda: rng.getrandbits(64) >> rng.randrange(64)),
    "string": (str, lambda: "".join(rng.choices(rng.choice(["abz09\0", "aé漢🍺"]), k=rng.randrange(40)))),
    "uuid": (uuid.UUID, lambda: uuid.UUID(int=rng.getrandbits(128))),
    "bool": (bool, lambda: rng.random() < 0.5),
    "double": (float, lambda: rng.uniform(-1e9, 1e9)),
    "float": (float, lambda: rng.randrange(-9999, 9999) / 64),
    "data": (bytes, lambda: rng.randbytes(rng.choice([0, 5, 300]))),
    "date": (datetime.datetime, lambda: EPOCH + datetime.timedelta(microseconds=rng.getrandbits(51))),
}


def schema(depth):
    """The words of a random schema, its Python type, and a function that makes a value."""
    kind = rng.choice(["list", "optional", "dict", "struct"] if depth else list(SCALARS))
    if kind in SCALARS:
        return [kind], *SCALARS[kind]
    words, inner, make = schema(depth - 1)
    if kind == "list":
        return [kind, *words], list[inner], lambda: [make() for _ in range(rng.choice([0, 2, 3, 17]))]
    if kind == "optional":
        return [kind, *words], inner | None, lambda: rng.choice([None, make()])
    if kind == "dict":
        name = rng.choice(list(SCALARS)[:4])
        key, make_key = SCALARS[name]
        return [kind, name, *words], dict[key, inner], lambda: {make_key(): make() for _ in range(3)}
    more, other, make_other = schema(rng.randrange(depth))
    pair = msgspec.defstruct("Pair", [("first", inner), ("second", other)], array_like=form == "array")
    return [kind, *words, *more], pair, lambda: pair(make(), make_other())


def total(value):
    if isinstance(value, msgspec.Struct):
        return total(msgspec.structs.astuple(value))
    if isinstance(value, dict):
        return total(list(value.items()))
    if isinstance(value, list | tuple):
        return sum(map(total, value))
    return value if type(value) is int else 0


def plain(data):
    return msgpack.unpackb(data, strict_map_key=False)


for index in range(int(count)):
    words, kind, make = schema(rng.randrange(4))
    value = make()
    data = msgspec.msgpack.encode(value)
    if action == "make":
        print(" ".join([*words, str(total(value))]).encode().hex())
        print((msgpack.packb(plain(data)) if index % 2 else data).hex())
    else:
        ours = bytes.fromhex(input())
        assert msgspec.msgpack.decode(ours, type=kind) == value, words
        assert plain(ours) == plain(data), words

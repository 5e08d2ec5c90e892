"""JSON texts, random and damaged: common/base takes those that Python takes, and reads the same values."""
import json
import math
import os
import random
import struct
import subprocess

from support.harness import scenario

SEED = 20260801
COUNT = 40000
TEXTS = ["", "a", "\u00e9", "\0", "x\0y", "\U0001f600", "a\"b\\c/", "\n\t\x01\x7f", "$int", "\uffff\ue000"]
PIECES = [bytes([c]) for c in b"{}[]\",:\\0-+.eE$ tfnu19/\n\r\t\0\1\xff\x80\xc3\xed\xa0"] + [
    b"\\u", b"\\ud800", b"\\udc00", b"\\ud83d\\ude00", b"\\u0000", b"null", b"true", b"NaN", b"Infinity", b"-0",
    b"-0.0", b"1e5", b"1E+400", b"1e-400", b"01", b"1.", b"9223372036854775808", b"//x\n",
    b"\xef\xbb\xbf", b"\xf4\x90\x80\x80", b"\xe0\x80\x80"]


class Refused(Exception):
    """JSON to Python, but not to us: see json_reader.h."""


def refuse(_text):
    raise Refused


def whole(text):
    if not -2**63 <= int(text) < 2**63:
        raise Refused
    return int(text)


def real(text):
    if math.isinf(float(text)):
        raise Refused
    return float(text)


def members(pairs):
    if len(dict(pairs)) < len(pairs) or any("\0" in key for key, _ in pairs):
        raise Refused
    return dict(pairs)


def expected(text):
    """The value; Refused: there is none."""
    try:
        value = json.loads(text.decode("utf-8"), parse_constant=refuse, parse_int=whole, parse_float=real,
                           object_pairs_hook=members)
        json.dumps(value, ensure_ascii=False).encode("utf-8")  # half a surrogate pair, which Python lets pass
        return value
    except ValueError as error:  # of the text, of its UTF-8, or of a surrogate
        raise Refused from error


def words(value):
    """As json_values.c writes it."""
    if value is None:
        return ["n"]
    if isinstance(value, bool):
        return ["b%d" % value]
    if isinstance(value, int):
        return ["i%d" % value]
    if isinstance(value, float):
        return [value]
    if isinstance(value, str):
        return ["s" + value.encode().hex()]
    if isinstance(value, list):
        return ["["] + [word for item in value for word in words(item)] + ["."]
    return ["{"] + [word for key in value for word in ["k" + key.encode().hex()] + words(value[key])] + ["."]


def has_nul(word):
    return isinstance(word, str) and word[0] == "s" and 0 in bytes.fromhex(word[1:])


def read_words(line):
    return [float.fromhex(word[1:]) if word[0] == "r" else word for word in line.split()]


def same(a, b):
    """-0.0 is not 0.0, and 1 not 1.0."""
    return repr(a) == repr(b)


def draw(rng, depth=0):
    kind = rng.randrange(9 if depth < 4 else 7)
    if kind == 0:
        return rng.choice([None, True, False])
    if kind < 3:
        return rng.choice([0, 1, -1, 2**53 + 1, 2**63 - 1, -2**63, 2**63, rng.randrange(-2**64, 2**64)])
    if kind < 5:
        return rng.choice([0.0, -0.0, 1.0, 1e22, 5e-324, 1.7976931348623157e308,
                           rng.random() * 10.0**rng.randrange(-300, 300)])
    if kind < 7:
        return rng.choice(TEXTS)
    if kind == 7:
        return [draw(rng, depth + 1) for _ in range(rng.randrange(5))]
    return {rng.choice(TEXTS) + str(rng.randrange(30)): draw(rng, depth + 1) for _ in range(rng.randrange(25))}


def draw_text(rng):
    text = bytearray(json.dumps(draw(rng), ensure_ascii=rng.random() < 0.5, indent=rng.choice([None, 1])).encode())
    for _ in range(rng.choice([0, 0, 1, 1, 2, 3])):
        at = rng.randrange(len(text) + 1)
        text[at:at + rng.choice([0, 0, 1, 2])] = rng.choice(PIECES + [bytes(text[at:at + 20])])
    return bytes(text)


@scenario(start=False, no_asan="links its own program", long=True)
def texts_are_taken_and_read_as_by_python(ctx):
    if ctx.sanitizer:
        ctx.skip("the library of such a build cannot be linked without it")
    program = os.path.join(ctx.directory, "json_values")
    subprocess.run(["cc", "-std=gnu2x", "-D_GNU_SOURCE", "-I", ctx.source_dir, "-o", program,
                    os.path.join(ctx.source_dir, "tests", "integration", "query", "json_values.c"),
                    os.path.join(ctx.build_dir, "libjson.a"), os.path.join(ctx.build_dir, "libbase.a"), "-lcjson"], check=True)
    rng = random.Random(SEED)
    texts = [draw_text(rng) for _ in range(COUNT)]
    given = b"".join(struct.pack("<I", len(text)) + text for text in texts)
    lines = subprocess.run([program], input=given, capture_output=True, check=True).stdout.decode().split("\n")
    assert len(lines) == 2 * COUNT + 1
    taken = 0
    for i, text in enumerate(texts):
        values, document = lines[2 * i], lines[2 * i + 1]
        try:
            value = expected(text)
        except Refused:
            assert (values, document) == ("error", "error"), (text, values, document)
            continue
        taken += 1
        assert same(read_words(values), words(value)), (text, values)
        if any(has_nul(word) for word in words(value)):
            assert document == "error", (text, document)
        else:
            assert same(json.loads(document), value), (text, document)
    assert COUNT / 4 < taken < COUNT * 3 / 4, taken

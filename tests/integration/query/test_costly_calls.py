"""Calls that are too costly for the usual way of computing them."""
from support.cluster import Cluster
from support.harness import scenario

SHARED = {"replicas": 0}
SENTENCE = "a bear that sleeps through the whole of the winter wakes up hungry!"


@scenario(shared=True)
def a_pattern_that_backtracks_finds_the_end_of_a_line(c: Cluster) -> None:
    for pattern in r"(?m)^(\w+ ?)+$", r"(?i)(?m)^(\w+ ?)+$", r"(?im)^(\w+ ?)+!(?!$)", r"^(\w+ ?)+!$":
        for text in SENTENCE + "\nand eats\n.", SENTENCE + "\nand eats\n", SENTENCE + "\n", SENTENCE:
            expected = pattern.endswith("+$") and "eats" in text or pattern.endswith("!$") and text == SENTENCE
            assert c.query("SELECT ? REGEXP ?", [text, pattern]).value == expected, (pattern, text)


@scenario(shared=True)
def a_long_text_matches_like_a_short_one(c: Cluster) -> None:
    for pattern in (r"^.*?(?m:c$)", r"(?m)^.*?(?-m:d$)", r"^(?>.*?c)\nc", r"^.*?(?>c|c\n)\n", r"^.*?(?:c|c\n)?+\nd",
                    r"^.*?(?:d|d\n){1}+\n", r"^.*?(?m:c$).*d$"):
        short, long = (c.query("SELECT repeat('a', ?) || ? REGEXP ?", [count, "c\ncd\n", pattern]).value
                       for count in (1, 210000))
        assert short == long, pattern


@scenario(shared=True)
def an_atomic_group_or_a_local_flag_does_not_delay_the_answer(c: Cluster) -> None:
    bad, good = "12-" + SENTENCE, "34-and eats"
    for pattern, text, expected in (
            (r"^(?>\d+)-(\w+ ?)+$", bad, 0), (r"(*UCP)(?-s)^(?:\d)++-(\w+ ?)+$", bad, 0),
            (r"^(?!(?>0+))[$^(?>]?\d+-(\w+ ?)+$", bad, 0), (r"\G\d+-(\w+ ?)+$", bad, 0),
            (r"(?m)^(?>\d+)-(\w+ ?)+$", f"{bad}\n{good}\n.", 1), (r"(?m:^\d+-(\w+ ?)+$)", bad + "\n", 0),
            (r"(?m:^\d+-(\w+ ?)+$)", f"{bad}\n{good}\n", 1), (r"(?m:^)\d+-(\w+ ?)+$", f"{bad}\n{good}\n", 0),
            (r"(?m)^\d+-(\w+ ?)+$|^$", bad + "\n", 0), (r"(?m)^\Q$\E\d+-(\w+ ?)+$", f"${bad}\n${good}", 1)):
        assert c.query("SELECT ? REGEXP ?", [text, pattern], timeout_ms=10000).value == expected, (pattern, text)


@scenario(shared=True)
def too_many_characters_fail_at_once(c: Cluster) -> None:
    for call in ("printf('%.2000000000c%.2000000000c', 'x', 'y')", "printf(repeat('%.60000000c', 100), 'x')",
                 "format('%% %-*d %s %5.*lc', 3, 1, 'a', -2000000000, 'x')"):
        c.query("SELECT " + call, timeout_ms=10000).must_fail(413, "TOO_LARGE")
    assert c.query("SELECT printf('%d%.*c%%.2000000000c%.2000000000s', 2000000000, 2, 'x', 'c')").value == \
        "2000000000xx%.2000000000cc"

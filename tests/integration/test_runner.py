"""What the runner of the scenarios prints about a failure, and the rule for sharing helpers."""
import glob
import re
import weakref

from support.asserts import describe_failure, describe_place
from support.harness import scenario


def failure_of(function, describe=describe_failure):
    try:
        function()
    except (AssertionError, KeyError) as error:
        return describe(error)
    raise AssertionError("%s did not fail" % function.__name__)


@scenario(start=False, no_asan="runs none of our programs")
def a_failed_assert_shows_operands_and_locals(ctx):
    queue = [5, 7, 9]

    def compares():
        unrelated = {"node": "node2"}
        assert unrelated and queue.pop() + 1 == queue.pop() and queue.pop(), "the message"

    text = failure_of(compares)
    assert queue == [5], "an operand was evaluated twice, or after the result was known"
    assert "AssertionError: the message" in text and "queue.pop() + 1 = 10" in text and "queue.pop() = 7" in text
    assert "unrelated = {'node': 'node2'}" in text and "queue = [5]" in text
    queue += [7, 9]
    assert failure_of(compares, describe_place) == "test_runner.py:%d" % (compares.__code__.co_firstlineno + 2)


@scenario(start=False, no_asan="runs none of our programs")
def long_values_are_shortened_and_their_difference_is_named(ctx):
    def compares():
        rows, body = [[n] for n in range(100000)], "x" * 1000000
        assert body and rows == rows[:70000] + [["other"]] + rows[70001:]

    text = failure_of(compares)
    assert "first difference at [70000]: [[70000]] != [['other']]" in text
    assert "(length 1000000)" in text and len(text) < 4000


@scenario(start=False, no_asan="runs none of our programs")
def an_assert_that_passed_keeps_no_value(ctx):
    references = []

    def make():
        value = {1}
        references.append(weakref.ref(value))
        return value

    def passes_then_raises():
        assert make() == {1}
        return {}[references[0]()]

    text = failure_of(passes_then_raises)
    assert "KeyError: None" in text and "Operands" not in text


@scenario(start=False, no_asan="runs none of our programs")
def no_file_imports_a_file_of_scenarios(ctx):
    """Shared helpers belong in tests/support."""
    paths = glob.glob(ctx.source_dir + "/tests/**/*.py", recursive=True)
    assert len(paths) > 100
    for path in paths:
        with open(path, encoding="utf-8") as f:
            assert not re.findall(r"^\s*(?:from|import) integration\b.*", f.read(), re.M), path

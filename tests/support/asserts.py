"""Shows the values behind a failure: the operands of a failed assert statement, and the local variables.

install() makes Python rewrite the assert statements of modules that it imports later. The statement

    assert len(rows) == count, message

becomes

    @operands = Operands(...)
    assert @operands.note(0, len(@operands.note(1, rows))) == @operands.note(2, count), message
    del @operands

so every expression is still evaluated once and in the same order. After a failure the variable remains in the frame,
where describe_failure() finds it. No program text can use its name.
"""
import ast
import builtins
import importlib.machinery
import os
import reprlib
import sys
import traceback
import types

TESTS_DIR = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
VARIABLE = "@operands"
CLASS = "@Operands"
OPERAND_CHARS_MAX = 800
LOCAL_CHARS_MAX = 200
LOCALS_MAX = 30  # in each frame
FRAMES_MAX = 4


class Operands:
    """The values that one execution of an assert statement has computed so far."""

    def __init__(self, first_line, last_line, texts, equalities):
        self.first_line, self.last_line = first_line, last_line
        self.texts = texts            # the source of each operand
        self.equalities = equalities  # pairs of operand numbers, which the statement compares with ==
        self.values = {}              # by operand number

    def note(self, number, value):
        self.values[number] = value
        return value


class Rewriter(ast.NodeTransformer):
    """Wraps the operands of one assert statement in calls of Operands.note()."""

    NOTED = (ast.Name, ast.Attribute, ast.Subscript, ast.Call, ast.BinOp, ast.ListComp, ast.SetComp, ast.DictComp)
    # These have a scope of their own, or may be evaluated later or repeatedly.
    CLOSED = (ast.Lambda, ast.GeneratorExp, ast.ListComp, ast.SetComp, ast.DictComp, ast.JoinedStr, ast.NamedExpr)

    def __init__(self):
        self.texts, self.equalities = [], []

    def visit(self, node, always=False):
        if not always and not isinstance(node, self.NOTED):
            return self.descend(node)
        number = len(self.texts)
        self.texts.append(ast.unparse(node) if isinstance(node, self.NOTED) else "")
        note = ast.Attribute(ast.Name(VARIABLE, ast.Load()), "note", ast.Load())
        return ast.copy_location(ast.Call(note, [ast.Constant(number), self.descend(node)], []), node)

    def descend(self, node):
        if isinstance(node, self.CLOSED):
            return node
        if isinstance(node, ast.Call):  # Neither the function nor the object of a method is an operand.
            node.args = [self.visit(argument) for argument in node.args]
            node.keywords = [self.visit(keyword) for keyword in node.keywords]
        elif isinstance(node, ast.Compare) and [type(op) for op in node.ops] == [ast.Eq]:
            left = len(self.texts)
            node.left = self.visit(node.left, always=True)
            self.equalities.append((left, len(self.texts)))
            node.comparators = [self.visit(node.comparators[0], always=True)]
        else:
            self.generic_visit(node)
        return node


def rewrite_assert(node):
    rewriter = Rewriter()
    node.test = rewriter.visit(node.test)
    arguments = (node.lineno, node.end_lineno, tuple(rewriter.texts), tuple(rewriter.equalities))
    create = ast.Call(ast.Name(CLASS, ast.Load()), [ast.Constant(argument) for argument in arguments], [])
    statements = [ast.Assign([ast.Name(VARIABLE, ast.Store())], create), node,
                  ast.Delete([ast.Name(VARIABLE, ast.Del())])]
    return [ast.fix_missing_locations(ast.copy_location(statement, node)) for statement in statements]


def rewrite_blocks(node):
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        block = getattr(node, field, [])
        block[:] = [new for old in block
                    for new in (rewrite_assert(old) if isinstance(old, ast.Assert) else [rewrite_blocks(old)])]
    return node


def compile_source(source, path):
    setattr(builtins, CLASS, Operands)
    return compile(rewrite_blocks(ast.parse(source, path)), path, "exec", dont_inherit=True)


class Loader(importlib.machinery.SourceFileLoader):
    def get_code(self, fullname):  # Cached bytecode has no rewritten statements, so it is neither read nor written.
        return compile_source(self.get_data(self.path), self.path)


class Finder(importlib.machinery.PathFinder):
    @classmethod
    def find_spec(cls, fullname, path=None, target=None):
        if not fullname.startswith(("integration.", "support.")):
            return None
        spec = super().find_spec(fullname, path, target)
        if spec is not None and isinstance(spec.loader, importlib.machinery.SourceFileLoader):
            spec.loader = Loader(fullname, spec.origin)
        return spec


def install():
    """From now on, scenarios and their helpers are rewritten when they are imported."""
    sys.meta_path.insert(0, Finder)


def shorten(text, chars_max):
    half = chars_max // 2
    return text if len(text) <= chars_max else "%s ... %s" % (text[:half], text[-half:])


def show(value, chars_max):
    limits = reprlib.Repr()
    limits.maxlevel = 4
    limits.maxlist = limits.maxtuple = limits.maxdict = limits.maxset = limits.maxfrozenset = limits.maxdeque = 20
    limits.maxstring = limits.maxother = limits.maxlong = chars_max
    try:
        text = shorten(limits.repr(value), chars_max)
    except Exception as e:  # Another thread may be changing the value.
        return "<cannot be shown: %r>" % e
    sized = isinstance(value, (str, bytes, list, tuple, dict, set))
    return text + " (length %d)" % len(value) if sized and "..." in text else text


def is_worth_showing(value):
    """False for functions, classes, modules and objects that would print only their address."""
    return not (callable(value) or isinstance(value, types.ModuleType) or type(value).__repr__ is object.__repr__)


def first_difference(a, b):
    """A line that says where two long sequences or dictionaries differ, or None."""
    if type(a) is not type(b) or not isinstance(a, (str, bytes, list, tuple, dict)) or max(len(a), len(b)) <= 20:
        return None
    if isinstance(a, dict):
        places = (key for key in {**a, **b} if key not in a or key not in b or a[key] != b[key])
        parts = ((key, a.get(key, "<missing>"), b.get(key, "<missing>")) for key in places)
    else:
        width = 40 if isinstance(a, (str, bytes)) else 1
        places = (i for i in range(max(len(a), len(b))) if a[i:i + 1] != b[i:i + 1])
        parts = ((i, a[i:i + width], b[i:i + width]) for i in places)
    for part in parts:
        return "first difference at [%s]: %s != %s" % tuple(show(x, LOCAL_CHARS_MAX) for x in part)
    return None


def describe_frame(frame, line):
    variables = {} if frame.f_locals is frame.f_globals else dict(frame.f_locals)
    operands, lines, shown = frame.f_locals.get(VARIABLE), [], {}
    if operands is not None and operands.first_line <= line <= operands.last_line:
        values = operands.values
        shown = {operands.texts[n]: v for n, v in sorted(values.items()) if operands.texts[n] and is_worth_showing(v)}
        lines = ["%s = %s" % (shorten(text, 100), show(value, OPERAND_CHARS_MAX)) for text, value in shown.items()]
        differences = (first_difference(values[a], values[b]) for a, b in operands.equalities if b in values)
        lines += filter(None, differences)
    names = [name for name, value in variables.items() if name not in shown and is_worth_showing(value)]
    local_lines = ["%s = %s" % (name, show(variables[name], LOCAL_CHARS_MAX)) for name in names[-LOCALS_MAX:]]
    place = "%s(), %s:%d" % (frame.f_code.co_name, os.path.basename(frame.f_code.co_filename), line)
    return "".join("%s in %s:\n    %s\n" % (title, place, "\n    ".join(block))
                   for title, block in (("Operands", lines), ("Locals", local_lines)) if block)


def frames_in_tests(error):
    """The frames and lines below the one that has caught the exception, without those of Python's library."""
    return [(frame, line) for frame, line in traceback.walk_tb(error.__traceback__.tb_next)
            if frame.f_code.co_filename.startswith(TESTS_DIR)]


def describe_place(error):
    """The traceback in one line, for a summary that has no room for more."""
    return ", ".join("%s:%d" % (os.path.basename(frame.f_code.co_filename), line)
                     for frame, line in frames_in_tests(error))


def describe_failure(error):
    """The traceback of an exception that the caller has caught, then the values in the tests' innermost frames."""
    frames = frames_in_tests(error)
    text = "".join(shorten(part, 8000) for part in traceback.format_exception(error, limit=-FRAMES_MAX))
    return text + "".join(describe_frame(frame, line) for frame, line in reversed(frames[-FRAMES_MAX:]))

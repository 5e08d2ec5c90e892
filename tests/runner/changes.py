"""Finds the scenarios that recent commits or the working tree have added or changed.

A scenario changes with its own code, with the definitions that it uses in its file, and with a data file or client
program that one of those names. Comments, layout and marks do not count. Neither does tests/support, because a change
there would select most scenarios.
"""
import ast
import pathlib

from support.harness import MARKS
from support.releases import git, release_commit

# A fresh clone does not know where a series of commits began, so this must cover the longest series. All commits since
# the last release would be too many: one release changes a third of the scenarios.
RECENT_COMMITS = 100
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)


def names_in(node: ast.AST) -> set[str]:
    return {inner.id for inner in ast.walk(node) if isinstance(inner, ast.Name)}


def definitions(source: str) -> dict[str, list[ast.stmt]]:
    """For each global name, the top-level statements that may define or modify it."""
    tree, found = ast.parse(source), {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Call) and names_in(node.func) == {"scenario"}:
            node.keywords = [keyword for keyword in node.keywords if keyword.arg not in MARKS]
    for statement in tree.body:
        if isinstance(statement, DEFINITIONS):
            names = {statement.name}
        elif isinstance(statement, ast.Assign):
            names = set().union(*map(names_in, statement.targets))
        else:
            names = names_in(statement)
        for name in names:
            found.setdefault(name, []).append(statement)
    return found


def used_statements(defined: dict[str, list[ast.stmt]], roots: set[str]) -> list[ast.stmt]:
    used, waiting = set(), set(roots)
    while waiting:
        name = waiting.pop()
        used.add(name)
        for statement in defined.get(name, []):
            waiting |= names_in(statement) - used
    return [statement for name in sorted(used) for statement in defined.get(name, [])]


def has_changed(old: dict, new: dict, roots: set[str], changed_data: set[str]) -> bool:
    """old and new are definitions() of one file. changed_data has the strings that name a changed data file."""
    statements = used_statements(new, roots)
    if list(map(ast.dump, statements)) != list(map(ast.dump, used_statements(old, roots))):
        return True
    return any(isinstance(node, ast.Constant) and node.value in changed_data
               for statement in statements for node in ast.walk(statement))


def base_commit(top: str) -> str:
    """The commit before the recent ones, or the last release if that is newer."""
    release = release_commit(top)
    return git(top, "rev-list", "--first-parent", "-1", "--skip=%d" % RECENT_COMMITS, release + "..").strip() or release


def changed_scenarios(top: str, base: str, specs: list[dict]) -> set[str]:
    def paths(*words: str) -> list[pathlib.Path]:
        return [pathlib.Path(p) for p in git(top, *words, "--", "tests/integration", "tests/clients").splitlines()]

    old_paths = {path.name: path for path in paths("ls-tree", "-r", "--name-only", base)}  # A file may have moved.
    changed_paths = paths("diff", "--name-only", base) + paths("ls-files", "--others", "--exclude-standard")
    changed_data = {path.name for path in changed_paths if path.suffix != ".py"}
    changed_data |= {name.removesuffix(".mjs").removesuffix(".tar.xz") for name in changed_data}
    changed = set()
    for module in {spec["module"] for spec in specs}:
        path = pathlib.Path(module.__file__)
        source = path.read_text(encoding="utf-8")
        if path.relative_to(top) not in changed_paths and not any(name in source for name in changed_data):
            continue
        old_path = old_paths.get(path.name)
        old = definitions(git(top, "show", "%s:%s" % (base, old_path))) if old_path else {}
        new = definitions(source)
        for spec in specs:
            roots = {spec["function"].__name__} | ({"SHARED"} if spec["shared"] else set())
            if spec["module"] is module and has_changed(old, new, roots, changed_data):
                changed.add(spec["name"])
    return changed

"""Finds the scenarios of tests/integration. Import it before the modules of tests/support, to rewrite their asserts."""
import fnmatch
import glob
import importlib
import os

from support import asserts

asserts.install()

from support.parity import tables_for  # noqa: E402

SOURCE_DIR = os.path.dirname(asserts.TESTS_DIR)


def matches(name: str, patterns: list[str]) -> bool:
    return any(fnmatch.fnmatch(name, "*" + pattern + "*") for pattern in patterns)


def with_group_runs(specs: list[dict]) -> list[dict]:
    """Adds NAME@group for each scenario that support/parity.py selects."""
    return specs + [dict(s, name=s["name"] + "@group", tables=tables, marks=s["marks"] - {"quick", "tsan"})
                    for s in specs if (tables := tables_for(s["name"]))]


def find_scenarios(patterns: list[str]) -> list[dict]:
    """The entries of @scenario that match a pattern, or all of them. Each gets its full name, file and module."""
    found = []
    patterns = patterns or [""]
    paths = glob.glob("integration/**/test_*.py", root_dir=asserts.TESTS_DIR, recursive=True)
    for path in sorted(paths, key=os.path.basename):
        file = os.path.basename(path).removeprefix("test_").removesuffix(".py")
        if not any("/" not in p or fnmatch.fnmatch(file, "*" + p.split("/")[0]) for p in patterns):
            continue  # Importing all files takes two seconds.
        module = importlib.import_module(path.removesuffix(".py").replace("/", "."))
        found += with_group_runs([dict(spec, name=file + "/" + spec["name"], file=file, module=module)
                                  for spec in getattr(module, "SCENARIOS", [])])
    return [spec for spec in found if matches(spec["name"], patterns)]


def split_batches(specs: list[dict]) -> list[list[dict]]:
    """Scenarios that share a cluster form one batch, and each other scenario is a batch by itself."""
    batches = {}
    for spec in specs:
        batches.setdefault((spec["file"], spec["tables"]) if spec["shared"] else spec["name"], []).append(spec)
    return list(batches.values())

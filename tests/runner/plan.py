"""Decides in which build the gate runs each scenario. The result depends only on the arguments."""
import collections
import hashlib

from runner.discovery import split_batches

ASAN_BUDGET = 100  # scenarios, the changed ones first
LONG_ASAN_BUDGET = 3  # of those, because a long one costs as much as ten others
LONG_ROTATION = 16  # The gate runs one of this many long scenarios.
VARIANT_ROTATION = 3  # It runs one of this many variants of a function: its cases, and those against a group.
UPGRADE_FILES = ("upgrade", "partition_upgrade")
UNROTATED_FILES = (*UPGRADE_FILES, "generated")  # Their long scenarios always run.
ALL_VARIANTS_FILES = (*UPGRADE_FILES, "released")
QUICK, PLAIN, ASAN, OMITTED = "quick", "plain", "asan", "omitted"


def rank(seed: int, spec: dict) -> bytes:
    return hashlib.sha256(b"%d %s" % (seed, spec["name"].encode())).digest()


def sample_changed(specs: list[dict], changed: set[str], seed: int) -> set[str]:
    """The scenarios that the gate treats as changed. Those beyond a budget take their usual place."""
    eligible = [spec for spec in specs if spec["name"] in changed and not spec["marks"] & {"full_only", "no_asan"}]
    eligible.sort(key=lambda spec: rank(seed, spec))
    long_excess = [spec["name"] for spec in eligible if "long" in spec["marks"]][LONG_ASAN_BUDGET:]
    excess = [spec["name"] for spec in eligible if spec["name"] not in long_excess][ASAN_BUDGET:]
    return changed.difference(long_excess, excess)


def left_out(specs: list[dict], rotation: int, seed: int) -> dict[str, str]:
    """Omits all but every so many of the scenarios, in the seed's order."""
    ranked = sorted(specs, key=lambda spec: rank(seed, spec))
    return {spec["name"]: OMITTED for position, spec in enumerate(ranked) if position % rotation != 0}


def split_variants(specs: list[dict]) -> list[list[dict]]:
    """The scenarios of each function, except those that share a cluster, which are cheap."""
    variants = collections.defaultdict(list)
    for spec in specs:
        if not spec["shared"] and spec["file"] not in ALL_VARIANTS_FILES:
            variants[spec["function"]].append(spec)
    return list(variants.values())


def plan_gate(specs: list[dict], changed: set[str], seed: int) -> dict[str, str]:
    """The place of each scenario, by its name. QUICK means that run-tests.sh --quick has run it already."""
    changed = sample_changed(specs, changed, seed)
    plan, rotating, ordinary = {}, [], []
    for spec in specs:
        name, marks = spec["name"], spec["marks"]
        plan[name] = QUICK if "quick" in marks else PLAIN
        if "full_only" in marks:
            plan[name] = OMITTED
        elif name in changed:
            if "no_asan" not in marks:
                plan[name] = ASAN
        elif "long" in marks:
            if "quick" not in marks and spec["file"] not in UNROTATED_FILES:
                rotating.append(spec)
        elif not marks & {"quick", "no_asan"}:
            ordinary.append(spec)

    plan.update(left_out(rotating, LONG_ROTATION, seed))

    room = ASAN_BUDGET - list(plan.values()).count(ASAN)
    for batch in sorted(split_batches(ordinary), key=lambda batch: rank(seed, batch[0])):
        if len(batch) <= room:
            plan.update((spec["name"], ASAN) for spec in batch)
            room -= len(batch)

    for variants in split_variants([spec for spec in ordinary if plan[spec["name"]] == PLAIN]):
        plan.update(left_out(variants, VARIANT_ROTATION, seed))
    return plan

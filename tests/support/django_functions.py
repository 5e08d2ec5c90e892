"""Seeded calls of the functions of Django's SQLite backend, with the results that Python's standard library gives.

A case is (name, arguments, result). Each generator is written from what the function means, and shares no code with
the server or with Django.
"""
import functools
import hashlib
import math
import operator
import statistics
import zoneinfo
from datetime import date, datetime, timedelta, timezone

# Among them: half-hour and negative daylight saving time, a skipped day, and changes outside 0 to 24 o'clock.
ZONES = ("UTC", "Europe/Paris", "America/New_York", "Australia/Lord_Howe", "Europe/Dublin", "Pacific/Apia",
         "America/Nuuk", "Asia/Jerusalem", "Africa/Casablanca", "Asia/Kathmandu", "America/Santiago", "Etc/GMT+5",
         "America/Port-au-Prince", "Antarctica/Troll")
UNITS = ("year", "quarter", "month", "week", "day", "hour", "minute", "second")
MICROSECOND = timedelta(microseconds=1)


@functools.lru_cache(maxsize=None)
def changes(zone, year):
    """The hours in UTC at whose end the zone has another offset than at their start."""
    def offset(moment):
        return moment.replace(tzinfo=timezone.utc).astimezone(zoneinfo.ZoneInfo(zone)).utcoffset()

    def starts(first, step, count):
        return [t for t in (first + n * step for n in range(count)) if offset(t) != offset(t + step)]

    days = starts(datetime(year, 1, 1), timedelta(days=1), 366)
    return [hour for day in days for hour in starts(day, timedelta(hours=1), 24)]


def any_moment(rng):
    if rng.random() < 0.3:  # where ISO weeks and years disagree
        return datetime(rng.randint(1990, 2050), 1, 1) + timedelta(seconds=rng.randint(-5 * 86400, 5 * 86400))
    year = rng.choice((rng.randint(3, 9997), rng.randint(1880, 2100)))
    return datetime(year, 1, 1) + timedelta(seconds=rng.randrange(366 * 86400),
                                            microseconds=rng.choice((0, rng.randrange(10 ** 6))))


def moment_near_a_change(rng, zone, stored):
    """A time on the clock of `stored` around a change of `zone`, often exactly at the edge of a gap or a fold."""
    hours = changes(zone, rng.choice((1916, 1986, 2011, 2026, 2037, 2038, 2400)))
    if not hours:
        return any_moment(rng)
    start = rng.choice(hours).replace(tzinfo=timezone.utc).astimezone(zoneinfo.ZoneInfo(stored))
    distance = timedelta(minutes=30 * rng.randint(-1, 7), microseconds=-rng.randrange(2))
    return start.replace(tzinfo=None, fold=0) + distance


def zoned_moment(rng):
    """The last three arguments of a call, and the moment in the wanted zone."""
    if rng.random() < 0.1:
        moment = any_moment(rng)
        return [str(moment), None, None], moment
    wanted, stored = rng.choice(ZONES), rng.choice(("UTC", rng.choice(ZONES)))
    moment = moment_near_a_change(rng, rng.choice((wanted, stored)), stored) if rng.random() < 0.7 else any_moment(rng)
    name, minutes = wanted, 0
    if rng.random() < 0.15:
        minutes, prefix = rng.randint(-14 * 60, 14 * 60), rng.choice(("", "UTC", wanted))
        name = "%s%s%02d:%02d" % (prefix, "-" if minutes < 0 else "+", *divmod(abs(minutes), 60))
        wanted = prefix or stored
    shifted = (moment + timedelta(minutes=minutes)).replace(tzinfo=zoneinfo.ZoneInfo(stored))
    return [str(moment), name, stored], shifted.astimezone(zoneinfo.ZoneInfo(wanted)).replace(tzinfo=None)


def parts_of(moment):
    iso = moment.isocalendar()
    parts = {"iso_year": iso[0], "week": iso[1], "iso_week_day": iso[2], "week_day": int(moment.strftime("%w")) + 1,
             "quarter": (moment.month + 2) // 3}
    return {**parts, **{name: getattr(moment, name) for name in ("year", "month", "day", *UNITS[5:], "microsecond")}}


def start_of(moment, unit):
    if unit == "week":
        return datetime.fromisocalendar(*moment.isocalendar()[:2], 1)
    if unit == "quarter":
        return datetime(moment.year, max(m for m in (1, 4, 7, 10) if m <= moment.month), 1)
    kept = ("year", "month", "day", "hour", "minute", "second").index(unit) + 1
    return datetime(*moment.timetuple()[:kept], *(0, 1, 1)[kept:])


def date_cases(rng):
    arguments, moment = zoned_moment(rng)
    part, value = rng.choice(sorted(parts_of(moment).items()))
    unit, large, small = rng.choice(UNITS), rng.choice(UNITS[:5]), rng.choice(UNITS[5:])
    yield "django_datetime_extract", [part, *arguments], value
    yield "django_datetime_trunc", [unit, *arguments], str(start_of(moment, unit))
    yield "django_date_trunc", [large, *arguments], str(start_of(moment, large).date())
    yield "django_time_trunc", [small, *arguments], str(start_of(moment, small).time())
    yield "django_datetime_cast_date", arguments, str(moment.date())
    yield "django_datetime_cast_time", arguments, str(moment.time())
    yield "django_date_extract", [part, str(moment)], value
    yield "django_date_extract", ["week", str(moment.date())], moment.isocalendar()[1]
    yield "django_date_trunc", [large, str(moment.date()), None, None], str(start_of(moment, large).date())
    yield "django_time_extract", [small, str(moment.time())], getattr(moment, small)
    yield "django_time_trunc", [small, str(moment.time()), None, None], str(start_of(moment, small).time())


def duration_cases(rng):
    a, b = any_moment(rng), any_moment(rng)
    us, more = (rng.choice((rng.randint(-10 ** 13, 10 ** 13), rng.randint(-2, 2) * 86400 * 10 ** 6)) for _ in "ab")
    on_one_day = datetime.combine(date.min, a.time()) - datetime.combine(date.min, b.time())
    yield "django_timestamp_diff", [str(a), str(b)], (a - b) // MICROSECOND
    yield "django_timestamp_diff", [str(a.date()), str(b.date())], (a.date() - b.date()) // MICROSECOND
    yield "django_time_diff", [str(a.time()), str(b.time())], on_one_day // MICROSECOND
    for moment in (a, a.date()):
        yield "django_format_dtdelta", ["+", str(moment), us], str(moment + us * MICROSECOND)
        yield "django_format_dtdelta", [" + ", us, str(moment)], str(moment + us * MICROSECOND)
        yield "django_format_dtdelta", ["-", str(moment), us], str(moment - us * MICROSECOND)
    yield "django_format_dtdelta", ["-", str(a), str(b)], str(a - b)
    yield "django_format_dtdelta", ["+", us, more], str((us + more) * MICROSECOND)
    factor = rng.choice((rng.randint(1, 99), rng.uniform(-9, 9)))
    yield "django_format_dtdelta", ["*", us, factor], us * factor
    yield "django_format_dtdelta", ["/", us, factor], us / factor


def text_cases(rng):
    text, filler = ("".join(rng.choices("ab é熊🐻", k=rng.randrange(most))) for most in (9, 4))
    length, algorithm = rng.randint(-3, 20), rng.choice(("md5", "sha1", "sha224", "sha256", "sha384", "sha512"))
    padding = "".join(filler[n % len(filler)] for n in range(length - len(text)) if filler)
    yield "lpad", [text, length, filler], padding + text[:length]
    yield "rpad", [text, length, filler], text[:length] + padding
    yield "repeat", [text, length], text * length
    yield "reverse", [text], "".join(reversed(text))
    yield algorithm, [text], hashlib.new(algorithm, text.encode()).hexdigest()


def number_cases(rng):
    a, b, angle = rng.randrange(-2 ** 63, 2 ** 63), rng.randrange(-999, 999), rng.uniform(-9, 9)
    yield "bitxor", [a, b], a ^ b
    yield "cot", [angle], 1 / math.tan(angle)


def scalar_cases(rng, rounds):
    cases = [case for _ in range(rounds) for generate in (date_cases, duration_cases, text_cases, number_cases)
             for case in generate(rng)]
    for name, arguments, _ in rng.sample(cases, rounds):  # NULL gives NULL, except as a zone
        at = rng.randrange(min(len(arguments), 1 if "cast" in name else 2))
        cases.append((name, [*arguments[:at], None, *arguments[at + 1:]], None))
    return cases


def skipping_nulls(function, least):
    def aggregate(values):
        values = [v for v in values if v is not None]
        return function(values) if len(values) >= least else None
    return aggregate


VARIANCES = {"var_pop": skipping_nulls(statistics.pvariance, 1), "var_samp": skipping_nulls(statistics.variance, 2),
             "stddev_pop": skipping_nulls(statistics.pstdev, 1), "stddev_samp": skipping_nulls(statistics.stdev, 2)}
BITWISE = {name: skipping_nulls(functools.partial(functools.reduce, function), 1)
           for name, function in (("bit_and", operator.and_), ("bit_or", operator.or_), ("bit_xor", operator.xor))}


def samples(rng, count):
    """Rows of (id, group, real, integer). Some groups have a large mean or an outlier, which doubles get wrong."""
    def real(group):
        return (rng.gauss(0, 1), 1e9 + rng.random(), rng.random() * 10.0 ** rng.randint(-100, 100), 0.1)[group % 4]

    def or_null(value):
        return None if rng.random() < 0.1 else value

    groups = [rng.randrange(count // 6) for _ in range(count)]
    return [(n, group, or_null(real(group)), or_null(rng.randrange(-2 ** 63, 2 ** 63) | 6))
            for n, group in enumerate(groups, 1)]

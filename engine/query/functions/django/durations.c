/* durations.c - arithmetic with dates and with durations, which are microseconds: see django_functions.h. */
#include <string.h>

#include "common/zone/calendar.h"
#include "engine/query/functions/django/django_priv.h"
#include "engine/query/functions/django/moment.h"

struct operand {
	enum moment_form form;
	int64_t us;
};

static bool is_date(enum moment_form form)
{
	return form == MOMENT_DATE || form == MOMENT_DATETIME;
}

/* The variant is the form of the arguments. */
static void difference(sqlite3_context *context, int, sqlite3_value **argv)
{
	const bool of_times = function_variant(context) == MOMENT_TIME;
	int64_t times_us[2];

	for (int i = 0; i < 2; i++) {
		const enum moment_form form = moment_parse(django_text(argv[i]), &times_us[i]);

		if (of_times ? form != MOMENT_TIME : !is_date(form)) {
			django_fail(context, "argument %d is not a %s", i + 1, of_times ? "time" : "date");
			return;
		}
	}
	sqlite3_result_int64(context, times_us[0] - times_us[1]);
}

static bool read_operand(sqlite3_value *value, struct operand *x)
{
	if (sqlite3_value_type(value) == SQLITE_INTEGER) {
		*x = (struct operand){MOMENT_DURATION, sqlite3_value_int64(value)};
		return true;
	}
	x->form = moment_parse(django_text(value), &x->us);
	return is_date(x->form);
}

/* As in Python, a date moves only by the whole days of a duration, which are rounded down. */
static bool round_to_days(struct operand *x)
{
	return !__builtin_sub_overflow(x->us, calendar_mod(x->us, MOMENT_DAY_US), &x->us);
}

static void add_or_subtract(sqlite3_context *context, bool adds, sqlite3_value *left, sqlite3_value *right)
{
	char text[MOMENT_TEXT_MAX];
	struct operand a, b, result;
	bool fits = true;

	if (!read_operand(left, &a) || !read_operand(right, &b))
		return;
	if (is_date(b.form) && is_date(a.form) == adds) {
		django_fail(context, "%s", adds ? "cannot add two dates" : "cannot subtract a date from a duration");
		return;
	}
	result.form = is_date(a.form) == is_date(b.form) ? MOMENT_DURATION : is_date(a.form) ? a.form : b.form;
	if (result.form == MOMENT_DATE)
		fits = round_to_days(&a) && round_to_days(&b);
	if (adds ? __builtin_add_overflow(a.us, b.us, &result.us) : __builtin_sub_overflow(a.us, b.us, &result.us))
		fits = false;
	if (!fits || (is_date(result.form) && !moment_is_in_range(result.us))) {
		django_fail(context, "%s", is_date(result.form) ? MOMENT_OUT_OF_RANGE : "integer overflow");
		return;
	}
	moment_format(text, result.us, result.form);
	sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
}

static void scale(sqlite3_context *context, bool multiplies, sqlite3_value *left, sqlite3_value *right)
{
	const int left_type = sqlite3_value_numeric_type(left), right_type = sqlite3_value_numeric_type(right);
	const double a = sqlite3_value_double(left), b = sqlite3_value_double(right);
	int64_t product;

	if ((left_type != SQLITE_INTEGER && left_type != SQLITE_FLOAT) ||
	    (right_type != SQLITE_INTEGER && right_type != SQLITE_FLOAT))
		django_fail(context, "only numbers can be multiplied or divided");
	else if (!multiplies && b == 0)
		django_fail(context, "division by zero");
	else if (!multiplies || left_type == SQLITE_FLOAT || right_type == SQLITE_FLOAT)
		sqlite3_result_double(context, multiplies ? a * b : a / b);
	else if (__builtin_mul_overflow(sqlite3_value_int64(left), sqlite3_value_int64(right), &product))
		django_fail(context, "integer overflow");
	else
		sqlite3_result_int64(context, product);
}

static void calculate(sqlite3_context *context, int, sqlite3_value **argv)
{
	const char *p = django_text(argv[0]);

	p += strspn(p, " ");
	if (*p == '\0' || strchr("+-*/", *p) == NULL || p[1 + strspn(p + 1, " ")] != '\0')
		django_fail(context, "the first argument must be '+', '-', '*' or '/'");
	else if (*p == '+' || *p == '-')
		add_or_subtract(context, *p == '+', argv[1], argv[2]);
	else
		scale(context, *p == '*', argv[1], argv[2]);
}

const struct sql_function django_durations[] = {{"django_time_diff", 2, difference, .variant = MOMENT_TIME},
						{"django_timestamp_diff", 2, difference, .variant = MOMENT_DATETIME},
						{"django_format_dtdelta", 3, .call = calculate},
						{0}};

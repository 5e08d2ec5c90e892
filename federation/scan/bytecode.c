/* bytecode.c - see bytecode.h. */
#include "federation/scan/bytecode.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"

static enum instruction_kind kind_of(const char *opcode)
{
	static const struct {
		const char *opcode;
		enum instruction_kind kind;
	} kinds[] = {
	    {"VFilter", INSTRUCTION_SCAN},       {"Next", INSTRUCTION_LOOP},       {"Prev", INSTRUCTION_LOOP},
	    {"VNext", INSTRUCTION_LOOP},         {"SorterNext", INSTRUCTION_LOOP}, {"Goto", INSTRUCTION_LOOP},
	    {"Gosub", INSTRUCTION_CALL},         {"Return", INSTRUCTION_RETURN},   {"OpenRead", INSTRUCTION_OPEN},
	    {"Rewind", INSTRUCTION_REWIND},      {"Last", INSTRUCTION_REWIND},     {"DecrJumpZero", INSTRUCTION_LIMIT},
	    {"OffsetLimit", INSTRUCTION_OFFSET}, {"Integer", INSTRUCTION_INTEGER}, {"Variable", INSTRUCTION_VARIABLE},
	    {"Rowid", INSTRUCTION_ROWID},        {"AggStep", INSTRUCTION_GATHER},  {"VOpen", INSTRUCTION_CURSOR},
	    {"Once", INSTRUCTION_ONCE},          {"Column", INSTRUCTION_COLUMN},   {"VColumn", INSTRUCTION_COLUMN},
	};

	for (size_t i = 0; opcode != NULL && i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (strcmp(opcode, kinds[i].opcode) == 0)
			return kinds[i].kind;
	return INSTRUCTION_OTHER;
}

#define JUMPS                                                                                                          \
	" If IfNot Eq Ne Lt Le Gt Ge IsNull NotNull Found NotFound Goto Rewind Last Yield VFilter SeekRowid SeekGE "   \
	"SeekGT SeekLE SeekLT "
#define SETTERS_OF_P2 " Integer Int64 Real String8 Blob Null Variable Rowid Copy SCopy Not BitNot ZeroOrNull VInitIn "

/* Each word of the list stands between spaces. */
static bool is_among(const char *word, const char *list)
{
	const size_t len = word != NULL ? strlen(word) : 0;

	for (const char *at = list + 1; len > 0 && (at = strstr(at, word)) != NULL; at++)
		if (at[-1] == ' ' && at[len] == ' ')
			return true;
	return false;
}

/* P5 has the affinity: 'A' is BLOB, 'B' is TEXT, and the numeric ones follow. */
static enum conversion conversion_of(int p5)
{
	const int affinity = p5 & 0x47;

	return affinity < 'B' ? CONVERTS_NOTHING : affinity == 'B' ? CONVERTS_TO_TEXT : CONVERTS_TO_NUMBER;
}

bool bytecode_add(struct bytecode *b, sqlite3_stmt *explain)
{
	const char *p4 = (const char *)sqlite3_column_text(explain, 5);
	const char *opcode = (const char *)sqlite3_column_text(explain, 1);
	struct instruction in = {.kind = kind_of(opcode),
				 .p1 = sqlite3_column_int(explain, 2),
				 .p2 = sqlite3_column_int(explain, 3),
				 .p3 = sqlite3_column_int(explain, 4),
				 .may_jump = is_among(opcode, JUMPS)};

	in.target = is_among(opcode, SETTERS_OF_P2) ? in.p2 : in.p3;
	if (is_among(opcode, " Function ") && is_among(p4, " random(0) randomblob(1) "))
		in.kind = INSTRUCTION_RANDOM;
	if (is_among(opcode, " Eq Ne Lt Le Gt Ge "))
		in.conversion = conversion_of(sqlite3_column_int(explain, 6));
	if (in.kind == INSTRUCTION_SCAN && p4 != NULL && p4[0] == '#')
		in.scan = strtoul(p4 + 1, NULL, 10);
	else if (in.kind == INSTRUCTION_SCAN)
		in.kind = INSTRUCTION_OTHER;
	/* A Goto to 1 is the end of what is done once, before all else. */
	if (in.kind == INSTRUCTION_LOOP && in.p2 <= 1)
		in.kind = INSTRUCTION_OTHER;
	else if (in.kind == INSTRUCTION_LOOP && (size_t)in.p2 > b->count)
		in.kind = INSTRUCTION_SKIP;
	if (!ARRAY_RESERVE(b->all, b->room, b->count + 1))
		return false;
	b->all[b->count++] = in;
	return true;
}

/* ---- loops */

/* The last instruction of the outermost loop around this one; 0: there is no such loop. */
static size_t loop_end(const struct bytecode *b, size_t at)
{
	for (size_t i = b->count - 1; i > at; i--)
		if (b->all[i].kind == INSTRUCTION_LOOP && (size_t)b->all[i].p2 <= at)
			return i;
	return 0;
}

static bool subroutine_reaches(const struct bytecode *b, size_t start, size_t at)
{
	while (start < at && b->all[start].kind != INSTRUCTION_RETURN)
		start++;
	return start == at;
}

bool bytecode_repeats(const struct bytecode *b, size_t at)
{
	for (size_t i = 0; i < b->count; i++)
		if (b->all[i].kind == INSTRUCTION_CALL && subroutine_reaches(b, (size_t)b->all[i].p2, at))
			return true;
	return loop_end(b, at) != 0;
}

/* ---- LIMIT */

/* 0: the parameter is no integer. */
static int64_t parameter_value(const struct bytecode *b, int number)
{
	const char *name = sqlite3_bind_parameter_name(b->stmt, number);

	for (size_t i = 0; i < b->statement->param_count; i++) {
		const struct query_param *p = &b->statement->params[i];
		const bool is_named =
		    name != NULL && p->name != NULL && (strcmp(p->name, name) == 0 || strcmp(p->name, name + 1) == 0);

		if (is_named || (p->name == NULL && i + 1 == (size_t)number))
			return p->value.type == QUERY_INTEGER ? p->value.integer : 0;
	}
	return 0;
}

/* The last constant that is put into the register before the instruction; 0: there is none, or it is negative. */
static uint64_t register_value(const struct bytecode *b, size_t at, int number)
{
	while (at > 0) {
		const struct instruction *in = &b->all[--at];

		if (in->p2 == number && (in->kind == INSTRUCTION_INTEGER || in->kind == INSTRUCTION_VARIABLE)) {
			const int64_t value = in->kind == INSTRUCTION_INTEGER ? in->p1 : parameter_value(b, in->p1);

			return (uint64_t)MIN(MAX(value, 0), INT32_MAX);
		}
	}
	return 0;
}

static uint64_t rows_of_limit(const struct bytecode *b, size_t at)
{
	const uint64_t limit = register_value(b, at, b->all[at].p1);

	for (size_t i = 0; limit > 0 && i < at; i++)
		if (b->all[i].kind == INSTRUCTION_OFFSET && b->all[i].p1 == b->all[at].p1)
			return limit + register_value(b, i, b->all[i].p3);
	return limit;
}

uint64_t bytecode_page_rows(const struct bytecode *b, size_t at)
{
	const size_t end = loop_end(b, at);

	for (size_t i = at; i < end; i++)
		if (b->all[i].kind == INSTRUCTION_LIMIT && (size_t)b->all[i].p2 > end)
			return rows_of_limit(b, i);
	return 0;
}

bool bytecode_seeks_extreme(const struct bytecode *b, size_t at)
{
	const size_t end = loop_end(b, at);
	bool has_gathered = false;

	for (size_t i = at; i < end; i++) {
		has_gathered |= b->all[i].kind == INSTRUCTION_GATHER;
		if (has_gathered && b->all[i].kind == INSTRUCTION_SKIP && (size_t)b->all[i].p2 > end)
			return true;
	}
	return false;
}

bool bytecode_scans_all(const struct bytecode *b, size_t at)
{
	for (size_t i = at; i < b->count; i++)
		if (b->all[i].kind == INSTRUCTION_REWIND && b->all[i].p1 == b->all[at].p1)
			return bytecode_page_rows(b, i + 1) == 0;
	return false;
}

bool bytecode_reads_rowid(const struct bytecode *b, size_t at)
{
	for (size_t i = at; i < b->count; i++)
		if (b->all[i].kind == INSTRUCTION_ROWID && b->all[i].p1 == b->all[at].p1)
			return true;
	return false;
}

/* ---- random values */

/* The arguments of a scan are computed after its cursor is opened, and after the last test that may skip it. */
static size_t start_of_arguments(const struct bytecode *b, size_t at)
{
	for (size_t i = at; i > 0; i--) {
		const struct instruction *in = &b->all[i - 1];

		if ((in->may_jump && (size_t)in->p2 > at) ||
		    (in->kind == INSTRUCTION_CURSOR && in->p1 == b->all[at].p1))
			return i;
	}
	return at;
}

uint64_t bytecode_random_arguments(const struct bytecode *b, size_t at, size_t count)
{
	const int first = b->all[at].p3 + 2; /* The registers before it have idxNum and the number of arguments. */
	bool has_drawn = false;
	uint64_t found = 0;

	for (size_t i = start_of_arguments(b, at); i < at; i++) {
		const struct instruction *in = &b->all[i];

		if (in->kind == INSTRUCTION_ONCE && (size_t)in->p2 > i)
			i = (size_t)in->p2 - 1;
		has_drawn |= in->kind == INSTRUCTION_RANDOM;
		if (has_drawn && in->target >= first && (size_t)(in->target - first) < MIN(count, 64)) {
			found |= (uint64_t)1 << (in->target - first);
			has_drawn = false;
		}
	}
	return found;
}

/* That of the first comparison with the column that the instruction at `at` reads; 0: there is none. */
static unsigned first_conversion(const struct bytecode *b, size_t at)
{
	const int value = b->all[at].target;

	for (const struct instruction *in = &b->all[at + 1]; in < b->all + b->count; in++) {
		if (in->conversion != 0 && (in->p1 == value || in->p3 == value))
			return in->conversion;
		if ((in->kind == INSTRUCTION_COLUMN || in->kind == INSTRUCTION_ROWID) && in->target == value)
			break;
	}
	return 0;
}

/* Such a loop belongs to a later table of the join, or to a subquery. */
static bool is_in_inner_loop(const struct bytecode *b, size_t scan, size_t at)
{
	for (size_t i = at; i < b->count; i++)
		if (b->all[i].kind == INSTRUCTION_LOOP && (size_t)b->all[i].p2 > scan + 1 && (size_t)b->all[i].p2 <= at)
			return true;
	return false;
}

unsigned bytecode_conversions(const struct bytecode *b, size_t at, int column)
{
	unsigned found = 0;

	for (size_t i = at; i < b->count; i++)
		if (b->all[i].kind == INSTRUCTION_COLUMN && b->all[i].p1 == b->all[at].p1 && b->all[i].p2 == column &&
		    !is_in_inner_loop(b, at, i))
			found |= first_conversion(b, i);
	return found;
}

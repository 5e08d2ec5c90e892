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
	    {"AggStep", INSTRUCTION_GATHER},
	};

	for (size_t i = 0; opcode != NULL && i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (strcmp(opcode, kinds[i].opcode) == 0)
			return kinds[i].kind;
	return INSTRUCTION_OTHER;
}

bool bytecode_add(struct bytecode *b, sqlite3_stmt *explain)
{
	const char *p4 = (const char *)sqlite3_column_text(explain, 5);
	const char *opcode = (const char *)sqlite3_column_text(explain, 1);
	struct instruction in = {.kind = kind_of(opcode),
				 .p1 = sqlite3_column_int(explain, 2),
				 .p2 = sqlite3_column_int(explain, 3),
				 .p3 = sqlite3_column_int(explain, 4)};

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
	const struct query_value *v = binder_peek(&b->binder, b->statement, number);

	return v != NULL && v->type == QUERY_INTEGER ? v->integer : 0;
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

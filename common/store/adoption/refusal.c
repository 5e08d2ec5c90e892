/* refusal.c - see refusal.h. */
#include "common/store/adoption/refusal.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

bool refuse(struct refusal *why, enum adoption_outcome outcome, const char *format, ...)
{
	va_list args;

	assert(outcome != ADOPTION_OK);
	why->outcome = outcome;
	why->em.err = outcome == ADOPTION_BAD_STRUCTURE ? DB_CORRUPT : DB_INVALID;
	va_start(args, format);
	vsnprintf(why->em.text, sizeof(why->em.text), format, args);
	va_end(args);
	return false;
}

bool refuse_for_error(struct refusal *why)
{
	assert(why->em.err != DB_OK);
	why->outcome = ADOPTION_FAILED;
	return false;
}

bool refuse_for_memory(struct refusal *why)
{
	errmsg_set(&why->em, DB_NOMEM, "no memory to adopt a transaction's pages");
	return refuse_for_error(why);
}

bool collect_page(struct pgno_set *set, uint32_t pgno, struct refusal *why)
{
	return pgno_set_add(set, pgno) || refuse_for_memory(why);
}

bool collect_page_once(struct pgno_set *set, uint32_t pgno, struct refusal *why)
{
	if (pgno_set_has(set, pgno))
		return refuse(why, ADOPTION_BAD_STRUCTURE, "page %u has two pointers", pgno);
	return collect_page(set, pgno, why);
}

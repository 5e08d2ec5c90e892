/*
 * refusal.h - how the steps of an adoption fail.
 *
 * A function in this folder that takes a struct refusal returns false or NULL after it has filled that in.
 */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_REFUSAL_H
#define GRIZZLY_COMMON_STORE_ADOPTION_REFUSAL_H

#include <stdbool.h>

#include "common/base/err.h"
#include "common/store/adoption/outcome.h"
#include "common/store/pgno_set.h"

struct refusal {
	enum adoption_outcome outcome;
	struct errmsg em;
};

/* These return false. The last two are ADOPTION_FAILED. */
bool refuse(struct refusal *why, enum adoption_outcome outcome, const char *format, ...) PRINTF_LIKE(3, 4);
bool refuse_for_error(struct refusal *why); /* why->em has the error already. */
bool refuse_for_memory(struct refusal *why);

/* pgno_set_add() with a refusal. The second also refuses a page that is a member already. */
bool collect_page(struct pgno_set *set, uint32_t pgno, struct refusal *why) MUST_CHECK;
bool collect_page_once(struct pgno_set *set, uint32_t pgno, struct refusal *why) MUST_CHECK;

#endif

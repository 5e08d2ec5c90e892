/* unparsed.c - see unparsed.h. */
#include "common/transaction/unparsed.h"

#include <stdio.h>
#include <string.h>

#include "common/transaction/baton.h"

_Static_assert(BATON_SIZE == 96, "the format of sscanf() has this size");

bool unparsed_put_failure(struct buf *out, enum pipeline_form form, const void *body, size_t len,
			  const struct query_error *error)
{
	char prefix[UNPARSED_PREFIX_BYTES + 1] = "", text[BATON_SIZE];
	struct baton baton;

	if (len == 0 || (form != FORM_CURSOR && form != FORM_V3_PIPELINE))
		return false;
	memcpy(prefix, body, len < UNPARSED_PREFIX_BYTES ? len : UNPARSED_PREFIX_BYTES);
	if (sscanf(prefix, " { \"baton\" : \"%95[0-9a-f]", text) != 1 || strstr(prefix, "\"execute\"") != NULL)
		return false;
	baton = baton_parse(text);
	if (!baton_has_transaction(&baton))
		return false;
	if (baton.key != 0)
		stream_id_format(text + strlen(text) - STREAM_ID_LEN, baton.key, STREAM_NONCE_LOST);
	step_answer_put_unparsed(out, form == FORM_CURSOR, text, error);
	return true;
}

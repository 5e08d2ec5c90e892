/* translation.c - see translation.h. */
#include "gateway/dialects/translation.h"

void translation_refuse(struct translation *t, const struct query_error *error)
{
	buf_clear(&t->out);
	buf_puts(&t->out, "{\"error\":");
	json_put_string(&t->out, error->message, strlen(error->message));
	buf_put_u8(&t->out, ',');
	answer_put_error_fields(&t->out, error);
	buf_puts(&t->out, "}\n");
	t->status = query_code_http_status(error->code);
	t->is_done = true;
}

const struct query_error translation_lacks_result = {
    .code = QUERY_INTERNAL,
    .statement = -1,
    .outcome_unknown = true,
    .message = "the statement was executed, but the answer has no result for it"};

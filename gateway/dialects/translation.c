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

bool translation_lacks_role(const struct query_error *error)
{
	return error->code == QUERY_FORBIDDEN && strstr(error->message, "needs a token with the role") != NULL;
}

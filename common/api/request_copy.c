/* request_copy.c - see request_copy.h. */
#include "common/api/request_copy.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

size_t statement_copy_size(const struct query_statement *s)
{
	size_t i, size = s->sql_len + 1;

	for (i = 0; i < s->param_count; i++) {
		size += sizeof(s->params[i]) + (s->params[i].name != NULL ? strlen(s->params[i].name) + 1 : 0);
		size += query_value_has_bytes(&s->params[i].value) ? s->params[i].value.data.len : 0;
	}
	return size;
}

char *copy_and_advance(char **room, const void *bytes, size_t len)
{
	char *copy = *room;

	if (len > 0)
		memcpy(copy, bytes, len);
	*room += len;
	return copy;
}

struct query_statement statement_copy(struct query_param *memory, const struct query_statement *s)
{
	char *room = (char *)&memory[s->param_count];
	const char *sql = copy_and_advance(&room, s->sql, s->sql_len + 1);

	for (size_t i = 0; i < s->param_count; i++) {
		struct query_param *param = &memory[i];

		*param = s->params[i];
		if (param->name != NULL)
			param->name = copy_and_advance(&room, param->name, strlen(param->name) + 1);
		if (query_value_has_bytes(&param->value))
			param->value.data.bytes =
			    copy_and_advance(&room, param->value.data.bytes, param->value.data.len);
	}
	return (struct query_statement){sql, s->sql_len, memory, s->param_count};
}

static size_t aligned_size(const struct query_statement *s)
{
	const size_t size = statement_copy_size(s);

	return roundup(size, _Alignof(struct query_param));
}

struct query_request *query_request_copy(const struct query_request *r)
{
	const size_t id_size = r->request_id != NULL ? strlen(r->request_id) + 1 : 0;
	size_t size = sizeof(*r) + id_size + QUERY_FINGERPRINT_SIZE;
	struct query_request *copy;
	char *room;

	for (size_t i = 0; i < r->statement_count; i++)
		size += sizeof(r->statements[i]) + aligned_size(&r->statements[i]);
	if ((copy = malloc(size)) == NULL)
		return NULL;
	*copy = *r;
	copy->document = NULL;
	copy->replaced_sql = NULL;
	copy->statements = (struct query_statement *)(copy + 1);
	room = (char *)&copy->statements[r->statement_count];
	for (size_t i = 0; i < r->statement_count; i++) {
		copy->statements[i] = statement_copy((void *)room, &r->statements[i]);
		room += aligned_size(&r->statements[i]);
	}
	if (r->request_id != NULL)
		copy->request_id = copy_and_advance(&room, r->request_id, id_size);
	if (r->fingerprint != NULL)
		copy->fingerprint = memcpy(room, r->fingerprint, QUERY_FINGERPRINT_SIZE);
	return copy;
}

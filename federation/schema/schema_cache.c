/* schema_cache.c - see schema_cache.h. */
#include "federation/schema/schema_cache.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "federation/schema/schema_answer.h"
#include "federation/schema/schema_size.h"

#define CACHED_MAX  256
#define AVOIDED_MAX 256
#define TRIES_MAX   4

/* A size is looked up again at this age. That is urgent only for a small table, which a plan may fetch whole. */
#define SMALL_AGE_MS 5000
#define LARGE_AGE_MS 300000
#define SMALL_ROWS   2000

TAILQ_HEAD(schema_list, remote_schema);

struct remote_schemas {
	pthread_mutex_t mutex;   /* guards all */
	struct schema_list list; /* last used first */
	size_t count;
	struct avoided {
		uint64_t hash, until_ms;
	} avoided[AVOIDED_MAX]; /* a ring */
	size_t next_avoided;
};

struct remote_schemas *remote_schemas_create(void)
{
	struct remote_schemas *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return NULL;
	TAILQ_INIT(&s->list);
	pthread_mutex_init(&s->mutex, NULL);
	return s;
}

/* The mutex is held, or nobody else is there. */
static void drop(struct remote_schemas *s, struct remote_schema *schema)
{
	TAILQ_REMOVE(&s->list, schema, link);
	s->count--;
	remote_schema_release(schema);
}

void remote_schemas_free(struct remote_schemas *s)
{
	if (s == NULL)
		return;
	while (!TAILQ_EMPTY(&s->list))
		drop(s, TAILQ_FIRST(&s->list));
	pthread_mutex_destroy(&s->mutex);
	free(s);
}

/* With a reference for the caller. NULL: it is not there. */
static struct remote_schema *find(struct remote_schemas *s, const char *address, const char *source)
{
	struct remote_schema *schema;

	pthread_mutex_lock(&s->mutex);
	TAILQ_FOREACH(schema, &s->list, link)
		if (strcmp(schema->source, source) == 0 && strcmp(schema->address, address) == 0)
			break;
	if (schema != NULL) {
		TAILQ_REMOVE(&s->list, schema, link);
		TAILQ_INSERT_HEAD(&s->list, schema, link);
		remote_schema_hold(schema);
	}
	pthread_mutex_unlock(&s->mutex);
	return schema;
}

static void add(struct remote_schemas *s, struct remote_schema *schema)
{
	pthread_mutex_lock(&s->mutex);
	remote_schema_hold(schema); /* the list's; the macro would do it several times */
	TAILQ_INSERT_HEAD(&s->list, schema, link);
	if (++s->count > CACHED_MAX)
		drop(s, TAILQ_LAST(&s->list, schema_list));
	pthread_mutex_unlock(&s->mutex);
}

void remote_schemas_forget(struct remote_schemas *s, const char *address, int64_t version)
{
	struct remote_schema *schema, *next;

	pthread_mutex_lock(&s->mutex);
	for (schema = TAILQ_FIRST(&s->list); schema != NULL; schema = next) {
		next = TAILQ_NEXT(schema, link);
		if (schema->version != version && strcmp(schema->address, address) == 0)
			drop(s, schema);
	}
	pthread_mutex_unlock(&s->mutex);
}

/* ---- parts that were given up */

void remote_schemas_avoid(struct remote_schemas *s, uint64_t hash, uint64_t for_ms)
{
	pthread_mutex_lock(&s->mutex);
	s->avoided[s->next_avoided++ % AVOIDED_MAX] = (struct avoided){hash, clock_mono_ms() + for_ms};
	pthread_mutex_unlock(&s->mutex);
}

bool remote_schemas_avoids(struct remote_schemas *s, uint64_t hash)
{
	const uint64_t now_ms = clock_mono_ms();
	bool found = false;

	pthread_mutex_lock(&s->mutex);
	for (size_t i = 0; i < AVOIDED_MAX && !found; i++)
		found = s->avoided[i].hash == hash && s->avoided[i].until_ms > now_ms;
	pthread_mutex_unlock(&s->mutex);
	return found;
}

/* ---- fetching: one request asks for columns, keys and indexes, and a second for the size. Both read the version. */

/* Without a draft, only the size was asked for. False: the row is nothing that was asked for. */
static bool take_row(struct remote_schema *schema, struct remote_draft *draft, const struct remote_ask *from,
		     int64_t *version)
{
	const struct rows_reader *r = remote_ask_reader(from);
	size_t result = rows_reader_result_count(r) - 1, columns = rows_reader_column_count(r);
	const struct query_value *v = rows_reader_values(r);

	if (result > 0)
		return draft != NULL ? remote_draft_take(draft, result, v, columns)
				     : remote_schema_take_size(schema, result, v, columns);
	if (columns != 1)
		return false;
	if (draft != NULL)
		schema->version_form = v->type == QUERY_TEXT ? REMOTE_VERSION_GROUP : REMOTE_VERSION_CLUSTER;
	*version = remote_version_of(v, remote_ask_entry_id(from));
	return *version != REMOTE_ANY_VERSION;
}

static enum query_code fail_damaged(const struct remote_lookup *l, const char *why)
{
	return query_error_set(l->error, QUERY_REMOTE_ERROR, "%s: its answer is damaged: %s", l->name, why);
}

static enum query_code ask(struct remote_lookup *l, struct remote_schema *schema, struct remote_draft *draft,
			   int64_t *version)
{
	struct buf statements = {0};
	enum remote_event event;
	struct remote_ask *ask;
	enum query_code code;

	if (draft != NULL)
		remote_draft_put_questions(&statements, schema, l->table);
	else
		remote_schema_put_size(&statements, schema, l->table);
	code =
	    remote_ask_start(&ask, l->asker, l->address, l->name, &statements, (struct remote_rows_use){0}, l->error);
	buf_fini(&statements);
	while (code == QUERY_OK && (event = remote_ask_next(ask, true, l->error, &l->refused)) != REMOTE_DONE) {
		const struct rows_reader *r = remote_ask_reader(ask);
		bool has_columns = event == REMOTE_RESULT && draft != NULL && rows_reader_result_count(r) == 2;

		if (event == REMOTE_FAILED)
			code = l->error->code;
		else if ((event == REMOTE_ROW && !take_row(schema, draft, ask, version)) ||
			 (has_columns && rows_reader_column_count(r) == 0))
			code = fail_damaged(l, "its answer does not describe the table");
		for (size_t i = 0; has_columns && code == QUERY_OK && i < rows_reader_column_count(r); i++)
			if (!remote_schema_add_column(schema, rows_reader_column_name(r, i),
						      rows_reader_column_type(r, i)))
				code = query_error_set(l->error, QUERY_INTERNAL, "out of memory");
	}
	remote_ask_free(ask);
	if (code == QUERY_OK && draft == NULL)
		atomic_store(&schema->looked_ms, clock_mono_ms());
	return code;
}

enum query_code remote_schemas_look(struct remote_schemas *s, struct remote_schema *schema, struct remote_lookup l,
				    bool *changed)
{
	int64_t version = REMOTE_ANY_VERSION;
	enum query_code code = ask(&l, schema, NULL, &version);

	*changed = l.refused == QUERY_SQL_ERROR || l.refused == QUERY_FORBIDDEN ||
		   (code == QUERY_OK && version != schema->version);
	if (!*changed)
		return code;
	remote_schemas_forget(s, schema->address, version);
	return QUERY_OK;
}

static enum query_code ask_first_size(struct remote_lookup *l, struct remote_schema *schema)
{
	enum query_code code;

	while ((code = ask(l, schema, NULL, &schema->version)) != QUERY_OK &&
	       remote_schema_ask_less(schema, l->refused))
		l->refused = l->error->code = QUERY_OK;
	schema->is_guessed = false;
	return code;
}

/* Until the other node's schema stands still. */
static enum query_code fetch(struct remote_schemas *s, struct remote_schema **out, struct remote_lookup *l,
			     const char *source)
{
	for (int i = 0; i < TRIES_MAX; i++) {
		struct remote_schema *schema = remote_schema_create(l->address, source);
		struct remote_draft draft = {.schema = schema};
		int64_t first_version = 0;
		enum query_code code;

		if (schema == NULL)
			return query_error_set(l->error, QUERY_INTERNAL, "out of memory");
		schema->is_query = l->table == NULL;
		schema->version = REMOTE_ANY_VERSION;
		code = ask(l, schema, &draft, &first_version);
		if (code == QUERY_OK && !remote_draft_settle(&draft))
			code = fail_damaged(l, "it contradicts itself about the table");
		remote_draft_fini(&draft);
		if (code == QUERY_OK && schema->is_query && schema->version_form == REMOTE_VERSION_CLUSTER &&
		    !schema->is_guessed)
			schema->version = first_version; /* A subquery has no size to ask for. */
		else if (code == QUERY_OK)
			code = ask_first_size(l, schema);
		if (code == QUERY_OK && schema->version == first_version) {
			remote_schemas_forget(s, l->address, schema->version);
			add(s, schema);
			*out = schema;
			return QUERY_OK;
		}
		remote_schema_release(schema);
		if (code != QUERY_OK)
			return code;
	}
	return query_error_set(l->error, QUERY_REMOTE_ERROR, "%s: its schema changes again and again", l->name);
}

static bool has_old_size(const struct remote_schema *schema)
{
	const uint64_t age_ms = clock_mono_ms() - atomic_load(&schema->looked_ms);

	return age_ms > (atomic_load(&schema->rows) <= SMALL_ROWS ? SMALL_AGE_MS : LARGE_AGE_MS);
}

enum query_code remote_schemas_get(struct remote_schemas *s, struct remote_schema **out, struct remote_lookup *l,
				   const char *source, bool *cached)
{
	struct remote_schema *schema = find(s, l->address, source);
	enum query_code code = QUERY_OK;
	bool changed = false;

	if (schema != NULL && l->table != NULL && has_old_size(schema))
		code = remote_schemas_look(s, schema, *l, &changed);
	*cached = schema != NULL && !changed;
	if (*cached && code == QUERY_OK) {
		*out = schema;
		return QUERY_OK;
	}
	remote_schema_release(schema);
	return *cached ? code : fetch(s, out, l, source);
}

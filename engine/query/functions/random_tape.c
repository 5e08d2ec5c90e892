/* random_tape.c - see random_tape.h. */
#include "engine/query/functions/random_tape.h"

#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

static void compute(struct random_tape *tape, uint8_t *out, size_t len)
{
	uint8_t input[24], block[8];

	store_u64le(input, tape->seed[0]);
	store_u64le(input + 8, tape->seed[1]);
	for (size_t at = 0; at < len; at += sizeof(block)) {
		store_u64le(input + 16, tape->read++);
		store_u64le(block, XXH3_64bits(input, sizeof(input)));
		memcpy(out + at, block, MIN(sizeof(block), len - at));
	}
}

static void draw_from(struct random_tape *tape, struct random_tape *source, void *out, size_t len)
{
	if (tape != NULL && tape->is_seeded) {
		compute(tape, out, len);
		return;
	}
	if (tape != NULL && tape->read + len <= tape->bytes.len) {
		memcpy(out, tape->bytes.data + tape->read, len);
		tape->read += len;
		return;
	}
	if (source != NULL)
		random_tape_draw(source, out, len);
	else
		sqlite3_randomness((int)len, out);
	if (tape == NULL)
		return;
	if (!tape->is_replayed && tape->read + len <= RANDOM_TAPE_BYTES_MAX)
		buf_put(&tape->bytes, out, len);
	tape->read += len;
	tape->ran_out = tape->read != tape->bytes.len;
}

void random_tape_draw(struct random_tape *tape, void *out, size_t len)
{
	draw_from(tape, NULL, out, len);
}

/* A blob may be a secret, and computed bytes can be predicted from earlier ones. Only a replay needs that risk. */
static void draw_blob(const struct randomness *r, void *out, size_t len)
{
	draw_from(*r->tape, r->source != NULL && r->source->is_seeded ? NULL : r->source, out, len);
}

static void random_integer(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const struct randomness *r = sqlite3_user_data(context);
	int64_t v;

	(void)argc;
	(void)argv;
	draw_from(*r->tape, r->source, &v, sizeof(v));
	sqlite3_result_int64(context, v == INT64_MIN ? 0 : v); /* abs(random()) must not overflow */
}

static void random_blob(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	int64_t len = MAX(sqlite3_value_int64(argv[0]), 1);
	void *bytes;

	(void)argc;
	if (len > sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1)) {
		sqlite3_result_error_toobig(context);
	} else if ((bytes = sqlite3_malloc((int)len)) == NULL) {
		sqlite3_result_error_nomem(context);
	} else {
		draw_blob(sqlite3_user_data(context), bytes, (size_t)len);
		sqlite3_result_blob(context, bytes, (int)len, sqlite3_free);
	}
}

int random_tape_install(sqlite3 *db, struct randomness *r)
{
	const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS;
	int rc = sqlite3_create_function(db, "random", 0, flags, r, random_integer, NULL, NULL);

	return rc == SQLITE_OK ? sqlite3_create_function(db, "randomblob", 1, flags, r, random_blob, NULL, NULL) : rc;
}

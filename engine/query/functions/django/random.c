/*
 * random.c - rand(), uuidv4() and uuidv7(): see django_functions.h.
 *
 * They get the same values in a replay: their bytes come from the statement's tape, and their time from the
 * connection's VFS, whose clock stands still for a statement of a transaction.
 */
#include "common/base/hex.h"
#include "common/base/time_text.h"
#include "engine/query/functions/django/django_priv.h"
#include "engine/query/functions/random_tape.h"

#define UUID_BYTES      16
#define UUID_TIME_BYTES 6

/* False: the function has failed. */
static bool draw(sqlite3_context *context, uint8_t *out, size_t len)
{
	const struct function_state *state = function_state(context);

	if (random_tape_draw(state->tape != NULL ? *state->tape : NULL, out, len))
		return true;
	sqlite3_result_error_nomem(context);
	return false;
}

/* From 0 up to, but not including, 1. */
static void fraction(sqlite3_context *context, int, sqlite3_value **)
{
	uint8_t bytes[8];

	if (draw(context, bytes, sizeof(bytes)))
		sqlite3_result_double(context, (double)(load_u64le(bytes) >> 11) * 0x1p-53);
}

static bool put_time(sqlite3_context *context, uint8_t *out)
{
	sqlite3_vfs *vfs = NULL;
	sqlite3_int64 julian_ms;

	if (sqlite3_file_control(sqlite3_context_db_handle(context), "main", SQLITE_FCNTL_VFS_POINTER, &vfs) !=
		SQLITE_OK ||
	    vfs->xCurrentTimeInt64(vfs, &julian_ms) != SQLITE_OK) {
		django_fail(context, "cannot read the clock");
		return false;
	}
	for (int i = 0; i < UUID_TIME_BYTES; i++)
		out[i] = (uint8_t)((uint64_t)(julian_ms - UNIX_EPOCH_JULIAN_MS) >> 8 * (UUID_TIME_BYTES - 1 - i));
	return true;
}

/* The variant is the version in RFC 9562. Django stores a UUID as 32 digits without hyphens. */
static void uuid(sqlite3_context *context, int, sqlite3_value **)
{
	const int version = function_variant(context);
	char text[2 * UUID_BYTES + 1];
	uint8_t bytes[UUID_BYTES];

	if (!draw(context, bytes, UUID_BYTES) || (version == 7 && !put_time(context, bytes)))
		return;
	bytes[6] = (uint8_t)(version << 4 | (bytes[6] & 0x0F));
	bytes[8] = 0x80 | (bytes[8] & 0x3F);
	hex_format(text, bytes, UUID_BYTES);
	sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
}

const struct sql_function django_random[] = {
    {"rand", 0, .call = fraction}, {"uuidv4", 0, uuid, .variant = 4}, {"uuidv7", 0, uuid, .variant = 7}, {0}};

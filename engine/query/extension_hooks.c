/* extension_hooks.c - see extension_hooks.h. */
#include "engine/query/extension_hooks.h"

#define SQLITE_CORE /* Otherwise sqlite3ext.h would redirect our own calls. */
#include <ctype.h>
#include <dlfcn.h>
#include <limits.h>
#include <pthread.h>
#include <sqlite3ext.h>
#include <stdatomic.h>
#include <stdio.h>

#include "common/api/typed_value.h"
#include "engine/query/call_tape.h"

#define FUNCTIONS_MAX 512

static sqlite3_api_routines routines; /* all zero: there are no hooks */
static scalar_function *_Atomic functions[FUNCTIONS_MAX];
static _Thread_local struct buf *hooked_names;

/* ---- defining functions */

/* A function's user data belongs to the extension, so each function needs a wrapper of its own. The numbers are octal. */
/* clang-format off */
#define EACH_OF_8(m, n)  m(n##0) m(n##1) m(n##2) m(n##3) m(n##4) m(n##5) m(n##6) m(n##7)
#define EACH_OF_64(m, n) EACH_OF_8(m, n##0) EACH_OF_8(m, n##1) EACH_OF_8(m, n##2) EACH_OF_8(m, n##3) \
			 EACH_OF_8(m, n##4) EACH_OF_8(m, n##5) EACH_OF_8(m, n##6) EACH_OF_8(m, n##7)
#define EACH_FUNCTION(m) EACH_OF_64(m, 00) EACH_OF_64(m, 01) EACH_OF_64(m, 02) EACH_OF_64(m, 03) \
			 EACH_OF_64(m, 04) EACH_OF_64(m, 05) EACH_OF_64(m, 06) EACH_OF_64(m, 07)
/* clang-format on */
#define DEFINE_WRAPPER(n)                                                                                              \
	static void wrapper_##n(sqlite3_context *context, int argc, sqlite3_value **argv)                              \
	{                                                                                                              \
		call_tape_call(functions[n], context, argc, argv);                                                     \
	}
#define LIST_WRAPPER(n) wrapper_##n,

EACH_FUNCTION(DEFINE_WRAPPER)

/* Returns the function itself if no wrapper is left. */
static scalar_function *wrap(scalar_function *function, const char *name)
{
	static scalar_function *const wrappers[FUNCTIONS_MAX] = {EACH_FUNCTION(LIST_WRAPPER)};

	for (size_t i = 0; i < FUNCTIONS_MAX; i++) {
		scalar_function *present = NULL;

		if (!atomic_compare_exchange_strong(&functions[i], &present, function) && present != function)
			continue;
		if (hooked_names != NULL)
			buf_printf(hooked_names, "%s\n", name);
		return wrappers[i];
	}
	return function;
}

static int create_function_v2(sqlite3 *db, const char *name, int argc, int flags, void *data, scalar_function *function,
			      scalar_function *step, void (*finish)(sqlite3_context *), sqlite3_destructor_type release)
{
	if (function != NULL && name != NULL && (flags & SQLITE_DETERMINISTIC) == 0)
		function = wrap(function, name);
	return sqlite3_create_function_v2(db, name, argc, flags, data, function, step, finish, release);
}

static int create_function(sqlite3 *db, const char *name, int argc, int flags, void *data, scalar_function *function,
			   scalar_function *step, void (*finish)(sqlite3_context *))
{
	return create_function_v2(db, name, argc, flags, data, function, step, finish, NULL);
}

/* ---- inputs and results; SQLite may release a result's bytes at once, so they are noted first */

static int blob_read(sqlite3_blob *blob, void *bytes, int len, int offset)
{
	const int rc = sqlite3_blob_read(blob, bytes, len, offset);

	call_tape_note_read(bytes, rc == SQLITE_OK ? (size_t)len : 0);
	return rc;
}

static int blob_bytes(sqlite3_blob *blob)
{
	const int len = sqlite3_blob_bytes(blob);

	call_tape_note_read(&len, sizeof(len));
	return len;
}

static void note_bytes(sqlite3_context *context, enum query_value_type type, const char *bytes, int64_t len)
{
	struct query_value v = {.type = QUERY_NULL};

	if (bytes != NULL)
		v = (struct query_value){.type = type, .data = {bytes, len < 0 ? strlen(bytes) : (size_t)len}};
	call_tape_note_result(context, &v);
}

static void result_null(sqlite3_context *context)
{
	call_tape_note_result(context, &(struct query_value){.type = QUERY_NULL});
	sqlite3_result_null(context);
}

static void result_int64(sqlite3_context *context, sqlite3_int64 value)
{
	call_tape_note_result(context, &(struct query_value){.type = QUERY_INTEGER, .integer = value});
	sqlite3_result_int64(context, value);
}

static void result_int(sqlite3_context *context, int value)
{
	result_int64(context, value);
}

static void result_double(sqlite3_context *context, double value)
{
	call_tape_note_result(context, &(struct query_value){.type = QUERY_REAL, .real = value});
	sqlite3_result_double(context, value);
}

static void result_text(sqlite3_context *context, const char *text, int len, sqlite3_destructor_type release)
{
	note_bytes(context, QUERY_TEXT, text, len);
	sqlite3_result_text(context, text, len, release);
}

static void result_text64(sqlite3_context *context, const char *text, sqlite3_uint64 len,
			  sqlite3_destructor_type release, unsigned char encoding)
{
	if (encoding == SQLITE_UTF8)
		note_bytes(context, QUERY_TEXT, text, (int64_t)len);
	else
		call_tape_note_result(context, NULL);
	sqlite3_result_text64(context, text, len, release, encoding);
}

static void result_blob(sqlite3_context *context, const void *bytes, int len, sqlite3_destructor_type release)
{
	note_bytes(context, QUERY_BLOB, bytes, len);
	sqlite3_result_blob(context, bytes, len, release);
}

static void result_blob64(sqlite3_context *context, const void *bytes, sqlite3_uint64 len,
			  sqlite3_destructor_type release)
{
	note_bytes(context, QUERY_BLOB, bytes, (int64_t)len);
	sqlite3_result_blob64(context, bytes, len, release);
}

static void result_value(sqlite3_context *context, sqlite3_value *value)
{
	struct query_value v;

	call_tape_note_result(context, query_value_from_sqlite(&v, value) ? &v : NULL);
	call_tape_note_subtype(context, sqlite3_value_subtype(value));
	sqlite3_result_value(context, value);
}

static void result_subtype(sqlite3_context *context, unsigned subtype)
{
	call_tape_note_subtype(context, subtype);
	sqlite3_result_subtype(context, subtype);
}

/* ---- results that are not recorded, but may replace one that is */

static void result_text16(sqlite3_context *context, const void *text, int len, sqlite3_destructor_type release)
{
	call_tape_note_result(context, NULL);
	sqlite3_result_text16(context, text, len, release);
}

static void result_text16le(sqlite3_context *context, const void *text, int len, sqlite3_destructor_type release)
{
	call_tape_note_result(context, NULL);
	sqlite3_result_text16le(context, text, len, release);
}

static void result_text16be(sqlite3_context *context, const void *text, int len, sqlite3_destructor_type release)
{
	call_tape_note_result(context, NULL);
	sqlite3_result_text16be(context, text, len, release);
}

static void result_zeroblob(sqlite3_context *context, int len)
{
	call_tape_note_result(context, NULL);
	sqlite3_result_zeroblob(context, len);
}

static void result_pointer(sqlite3_context *context, void *pointer, const char *type, sqlite3_destructor_type release)
{
	call_tape_note_result(context, NULL);
	sqlite3_result_pointer(context, pointer, type, release);
}

static int result_zeroblob64(sqlite3_context *context, sqlite3_uint64 len)
{
	call_tape_note_result(context, NULL);
	return sqlite3_result_zeroblob64(context, len);
}

static void result_error(sqlite3_context *context, const char *message, int len)
{
	call_tape_note_result(context, NULL);
	sqlite3_result_error(context, message, len);
}

/* ---- loading */

static const sqlite3_api_routines *_Atomic original_routines;

static int receive_routines(sqlite3 *, char **, const sqlite3_api_routines *original)
{
	original_routines = original;
	return SQLITE_OK;
}

/* SQLite shows its table only to an extension. NULL: out of memory. */
static const sqlite3_api_routines *find_original_routines(void)
{
	sqlite3 *db = NULL;
	int rc = sqlite3_auto_extension((void (*)(void))receive_routines);

	if (rc == SQLITE_OK)
		rc = sqlite3_open(":memory:", &db);
	sqlite3_close(db);
	sqlite3_cancel_auto_extension((void (*)(void))receive_routines);
	return rc == SQLITE_OK ? original_routines : NULL;
}

/* The table grows with SQLite's minor version, so its size is known only for that of our headers. */
static void make_routines(void)
{
	const bool is_size_known = sqlite3_libversion_number() / 1000 == SQLITE_VERSION_NUMBER / 1000;
	const sqlite3_api_routines *original = is_size_known ? find_original_routines() : NULL;

	if (original == NULL)
		return;
	routines = *original;
	routines.create_function = create_function;
	routines.create_function_v2 = create_function_v2;
	routines.blob_read = blob_read;
	routines.blob_bytes = blob_bytes;
	routines.result_null = result_null;
	routines.result_int64 = result_int64;
	routines.result_int = result_int;
	routines.result_double = result_double;
	routines.result_text = result_text;
	routines.result_text64 = result_text64;
	routines.result_blob = result_blob;
	routines.result_blob64 = result_blob64;
	routines.result_value = result_value;
	routines.result_subtype = result_subtype;
	routines.result_text16 = result_text16;
	routines.result_text16le = result_text16le;
	routines.result_text16be = result_text16be;
	routines.result_zeroblob = result_zeroblob;
	routines.result_pointer = result_pointer;
	routines.result_zeroblob64 = result_zeroblob64;
	routines.result_error = result_error;
}

/* "/usr/lib/libvec0.so" has the entry point sqlite3_vec_init. */
static void *find_named_entry(void *library, const char *path)
{
	const char *slash = strrchr(path, '/'), *p = slash != NULL ? slash + 1 : path;
	char letters[NAME_MAX + 1] = "", name[sizeof("sqlite3__init") + NAME_MAX];

	if (strncasecmp(p, "lib", strlen("lib")) == 0)
		p += strlen("lib");
	for (size_t len = 0; *p != '\0' && *p != '.' && len < NAME_MAX; p++)
		if (isalpha((uint8_t)*p))
			letters[len++] = (char)tolower((uint8_t)*p);
	snprintf(name, sizeof(name), "sqlite3_%s_init", letters);
	return dlsym(library, name);
}

extension_entry *extension_hooks_find_entry(const char *path)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	const int flags = RTLD_NOW | RTLD_GLOBAL | RTLD_NODELETE;
	char with_suffix[PATH_MAX];
	extension_entry *entry;
	void *library, *symbol;

	pthread_once(&once, make_routines);
	if (routines.create_function == NULL)
		return NULL;
	snprintf(with_suffix, sizeof(with_suffix), "%s.so", path);
	if ((library = dlopen(path, flags)) == NULL && (library = dlopen(with_suffix, flags)) == NULL)
		return NULL;
	if ((symbol = dlsym(library, "sqlite3_extension_init")) == NULL)
		symbol = find_named_entry(library, path);
	dlclose(library);
	memcpy(&entry, &symbol, sizeof(entry)); /* ISO C has no such cast. */
	return entry;
}

int extension_hooks_load(extension_entry *entry, sqlite3 *db, struct buf *hooked, char **error)
{
	int rc;

	hooked_names = hooked;
	rc = entry(db, error, &routines);
	hooked_names = NULL;
	return rc == SQLITE_OK_LOAD_PERMANENTLY ? SQLITE_OK : rc;
}

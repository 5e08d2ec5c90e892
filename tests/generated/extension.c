/* extension.c - the loadable extension of the generated test. functions.py has the same for plain SQLite. */
#include <sqlite3ext.h>
#include <stddef.h>

SQLITE_EXTENSION_INIT1

/* Folds A to Z, and the second byte of the letters from U+00C0 to U+00DE. */
static int folded(const unsigned char *text, int i)
{
	if (text[i] >= 'A' && text[i] <= 'Z')
		return text[i] + 0x20;
	return i > 0 && text[i - 1] == 0xc3 && text[i] <= 0x9e ? text[i] + 0x20 : text[i];
}

static int compare_folded(void *arg, int a_len, const void *a, int b_len, const void *b)
{
	(void)arg;
	for (int i = 0; i < a_len && i < b_len; i++) {
		if (folded(a, i) != folded(b, i))
			return folded(a, i) - folded(b, i);
	}
	return a_len - b_len;
}

static void fold(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const unsigned char *text = sqlite3_value_text(argv[0]);
	const int len = sqlite3_value_bytes(argv[0]);
	char *result;

	(void)argc;
	if (text == NULL)
		return;
	if ((result = sqlite3_malloc(len + 1)) == NULL) {
		sqlite3_result_error_nomem(context);
		return;
	}
	for (int i = 0; i < len; i++)
		result[i] = (char)folded(text, i);
	sqlite3_result_text(context, result, len, sqlite3_free);
}

/* NOCASE and lower() replace those of SQLite, so a connection without the extension gets no error, but other results. */
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
	const char *const collations[] = {"NOCASE", "FOLDED"}, *const functions[] = {"lower", "fold"};
	const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
	int rc = SQLITE_OK;

	(void)error;
	SQLITE_EXTENSION_INIT2(api);
	for (int i = 0; i < 2 && rc == SQLITE_OK; i++) {
		rc = sqlite3_create_collation(db, collations[i], SQLITE_UTF8, NULL, compare_folded);
		if (rc == SQLITE_OK)
			rc = sqlite3_create_function(db, functions[i], 1, flags, NULL, fold, NULL, NULL);
	}
	return rc;
}

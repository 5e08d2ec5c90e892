/* json_frames.c - see json_frames.h. Once em has an error, peek() sees the end of the file and every loop ends. */
#include "shell/import/read/json_frames.h"

#include <sys/param.h>

#include "common/json/json_reader.h"

#define NAMES_KEY "columns"
/* The usual keys of what describes the rows: in GeoJSON, pandas and APIs; of objects that do so if they lack arrays. */
#define ABOUT_ROWS " bbox crs schema fields types "
#define ABOUT_PAGE " meta _meta metadata links _links paging pagination page_info pageInfo "

/* The arrays of rows that a walk has met, at the least depth that has any. */
struct search {
	char path[JSON_PATH_SIZE]; /* of the current value */
	char found[JSON_PATH_SIZE];
	char list[200]; /* all of them, for a message */
	size_t count, depth;
	bool has_empty, has_paging;     /* among the outermost members: an empty array; a key like "next" */
	bool has_members, has_elements; /* some object is not empty; some array */
};

/* Moves over white space and returns the next byte, or EOF. */
static int peek(struct text_stream *s, struct errmsg *em)
{
	while (em->err == DB_OK) {
		const char *p = s->p;

		while (p < s->end && json_is_space(*p))
			p++;
		if (p < s->end || s->is_last) {
			text_stream_advance(s, p);
			return p < s->end ? (uint8_t)*p : EOF;
		}
		text_stream_advance(s, p - (p > s->p && p[-1] == '\r'));
		text_stream_more(s, em);
	}
	return EOF;
}

/* Always false. began: the line of the array or object that is open. */
static bool fail_expected(struct text_stream *s, const char *expected, uint64_t began, struct errmsg *em)
{
	char example[EXAMPLE_SIZE];
	int next = peek(s, em);

	if (em->err != DB_OK)
		return false;
	if (next == EOF)
		stop_at_line(em, began, "the JSON that begins here is never closed; is the file cut off?");
	else if (next == '/' || next == '#')
		stop_at_line(em, s->line, "JSON has no comments; remove this one");
	else
		stop_at_line(em, s->line, "expected %s, found: %s", expected,
			     notes_example(example, s->p, s->end - s->p));
	return false;
}

/* Gets the whole value at the stream's place into the window, and returns its end. */
static const char *frame_value(struct text_stream *s, struct errmsg *em)
{
	struct json_scan scan = {0};
	const char *end = NULL;
	size_t scanned = 0;

	while (em->err == DB_OK &&
	       (s->p + scanned == s->end || (end = json_scan_value(&scan, s->p + scanned, s->end)) == NULL)) {
		scanned = s->end - s->p;
		if (s->is_last)
			stop_at_line(
			    em, s->line,
			    "the value that begins here is never closed; is the file cut off, or a quote open?");
		else
			text_stream_more(s, em);
	}
	return end;
}

/* Moves to the next item of an array or object; false behind its closing bracket. */
static bool next_item(struct text_stream *s, char closing, bool is_first, uint64_t began, struct errmsg *em)
{
	int next = peek(s, em);
	uint64_t line = s->line;

	if (next == closing) {
		s->p++;
		return false;
	}
	if (!is_first) {
		if (next != ',')
			return fail_expected(s, "a comma", began, em);
		s->p++;
		if (peek(s, em) == closing)
			stop_at_line(em, line, "JSON allows no trailing comma; remove it");
	}
	return peek(s, em) != EOF || fail_expected(s, "a value", began, em);
}

static bool read_key(struct json_frames *f, const char *end, struct errmsg *em)
{
	struct text_stream *s = f->stream;
	struct json_reader reader;

	buf_clear(&f->key);
	json_reader_init(&reader, s->p, end - s->p);
	if (json_reader_next(&reader))
		buf_put(&f->key, reader.value.text, reader.value.len + 1);
	else
		stop_at_line(em, s->line, "%s", reader.error.text);
	json_reader_fini(&reader);
	if (f->key.failed)
		errmsg_set(em, DB_NOMEM, "out of memory");
	text_stream_advance(s, end);
	return em->err == DB_OK;
}

/* Moves to the next value of an array or object, and reads its key. */
static bool next_entry(struct json_frames *f, char closing, bool is_first, struct errmsg *em)
{
	struct text_stream *s = f->stream;
	const char *end;

	if (!next_item(s, closing, is_first, f->began, em))
		return false;
	if (closing == ']')
		return true;
	if (*s->p != '"' || (end = frame_value(s, em)) == NULL || !read_key(f, end, em))
		return fail_expected(s, "a key in double quotes", f->began, em);
	if (peek(s, em) != ':')
		return fail_expected(s, "a colon", f->began, em);
	s->p++;
	return peek(s, em) != EOF || fail_expected(s, "a value", f->began, em);
}

/* words: each between blanks. */
static bool is_among(const char *key, const char *words)
{
	char word[EXAMPLE_SIZE];

	snprintf(word, sizeof(word), " %.40s ", key);
	return strcasestr(words, word) != NULL;
}

/* ---- the search for the rows */

static void add_finding(struct search *search, size_t depth)
{
	size_t len;

	if (search->count > 0 && depth > search->depth)
		return;
	if (depth < search->depth)
		search->count = 0;
	len = search->count++ > 0 ? strlen(search->list) : 0;
	snprintf(search->list + len, sizeof(search->list) - len, "%s%.60s", len > 0 ? ", " : "", search->path + 1);
	strcpy(search->found, search->path);
	search->depth = depth;
}

static int walk(struct json_frames *f, struct search *search, size_t depth, struct errmsg *em);

/* Rows are an array of objects, or an array of arrays beside their names. */
static void walk_members(struct json_frames *f, struct search *search, size_t depth, struct errmsg *em)
{
	char *tail = strchr(search->path, '\0'), arrays_key[sizeof(".values")] = "";
	size_t room = search->path + sizeof(search->path) - tail;
	bool has_names = false;

	for (bool is_first = true; next_entry(f, '}', is_first, em); is_first = false) {
		const char *key = (const char *)f->key.data;
		bool is_names = strcmp(key, NAMES_KEY) == 0, is_rows = is_among(key, " rows values data ");
		int first;

		search->has_members = true;
		search->has_paging |=
		    depth == 0 && (strcasestr(key, "next") != NULL || strcasestr(key, "cursor") != NULL ||
				   is_among(key, " page has_more offset data results rows records "));
		snprintf(tail, room, ".%s", key);
		first = walk(f, search, depth + 1, em);
		if (first == '{')
			add_finding(search, depth);
		if (is_rows && (first == '[' || first == ']'))
			snprintf(arrays_key, sizeof(arrays_key), "%s", tail);
		has_names |= is_names && first == '"';
		search->has_empty |= depth == 0 && first == ']';
	}
	snprintf(tail, room, "%s", arrays_key);
	if (has_names && *tail != '\0')
		add_finding(search, depth);
	*tail = '\0';
}

/* Moves over an array's elements. An answer to several statements has its rows within those of "results". False: no
 * rows were found there. */
static bool walk_elements(struct json_frames *f, struct search *search, struct errmsg *em)
{
	struct text_stream *s = f->stream;
	bool is_results = strcmp(search->path, ".results") == 0, has_rows = false;
	const char *end;

	for (size_t i = 0; next_entry(f, ']', i == 0, em) && (end = frame_value(s, em)) != NULL; i++) {
		if (is_results && *s->p == '{' && memmem(s->p, MIN(end - s->p, 32), "\"" NAMES_KEY "\"", 9) != NULL) {
			size_t before = search->count;

			snprintf(search->path, sizeof(search->path), ".results.%zu", i);
			s->p++;
			walk_members(f, search, 0, em);
			strcpy(search->path, ".results");
			has_rows |= search->count != before;
		} else {
			text_stream_advance(s, end);
		}
	}
	return has_rows;
}

/* Moves over a value, holding only one element of an array at a time. Returns the first byte inside an array that may
 * be rows, else 0. */
static int walk(struct json_frames *f, struct search *search, size_t depth, struct errmsg *em)
{
	struct text_stream *s = f->stream;
	const char *end;
	int first;

	if (*s->p == '[') {
		s->p++;
		first = peek(s, em);
		search->has_elements |= first != ']';
		return walk_elements(f, search, em) ? 0 : first;
	}
	if (*s->p == '{' && depth + 1 < JSON_LEVELS_MAX) {
		s->p++;
		walk_members(f, search, depth, em);
	} else if ((end = frame_value(s, em)) != NULL) {
		text_stream_advance(s, end);
	}
	return 0;
}

/* A doubt that --rows with the present path settles. */
static void doubt_path(const struct json_frames *f, const struct tally *seen, const char *text)
{
	struct buf option = {0};

	notes_doubt(f->notes, NULL, seen, notes_option(&option, "--rows", f->path + 1, NULL),
		    "%s; --rows imports only the rows in \"%.100s\", and --format jsonl each whole object as a row",
		    text, f->path + 1);
	buf_fini(&option);
}

/* The file begins with an object: the first of many rows, the only row, or a wrapper around the rows. */
static void examine_object(struct json_frames *f, struct errmsg *em)
{
	struct search search = {0};

	walk(f, &search, 0, em);
	if (peek(f->stream, em) != EOF) {
		if (search.count != 1 || !search.has_paging)
			return;
		strcpy(f->path, search.found);
		f->is_lines = false;
		doubt_path(f, &(struct tally){.count = 1, .line = f->began}, "the objects seem to be pages of rows");
		f->notes = NULL;
	} else if (em->err != DB_OK) {
		return;
	} else if (search.count == 1) {
		strcpy(f->path, search.found);
		f->is_lines = false;
	} else if (search.count > 1 && search.depth == 0) {
		stop_at_line(
		    em, f->began,
		    "the object has several arrays of rows (%s); choose one with --rows PATH, or take the object "
		    "itself as a row with --format jsonl",
		    search.list);
	} else if (search.has_empty) {
		stop_at_line(
		    em, f->began,
		    "the object has an empty array, so no rows; --format jsonl takes the object itself as a row");
	}
}

/* Takes a.b, .a.b, $.a.b, and a[0].b for a.0.b. */
static void take_path(struct json_frames *f, const char *given)
{
	size_t len = 0;

	given += given[0] == '$' && strchr(".[", given[1]) != NULL;
	if (*given != '.' && *given != '[')
		f->path[len++] = '.';
	for (; *given != '\0' && len + 1 < sizeof(f->path); given++)
		if (*given != ']' && (*given != '[' || len == 0 || f->path[len - 1] != '.'))
			f->path[len++] = *given == '[' ? '.' : *given;
	f->path[len - (len > 0 && f->path[len - 1] == '.')] = '\0';
}

enum db_err json_frames_open(struct json_frames *f, struct text_stream *s, const struct read_options *options,
			     struct notes *notes, struct errmsg *em)
{
	int first = peek(s, em);

	*f = (struct json_frames){.stream = s, .began = s->line, .is_path_given = options->json_path != NULL};
	if (f->is_path_given) {
		take_path(f, options->json_path);
		return em->err;
	}
	f->notes = notes;
	f->is_lines = first != '[';
	if (first == '{' && !options->is_lines)
		examine_object(f, em);
	if (first == '[') { /* an array of plain values is a row if others follow it */
		s->p++;
		if (strchr("{[]", peek(s, em)) == NULL && !walk_elements(f, &(struct search){0}, em))
			f->is_lines = peek(s, em) != EOF;
	}
	return em->err;
}

/* ---- the way to the rows and back */

static void check_names(struct json_frames *f, struct errmsg *em)
{
	struct text_stream *s = f->stream;
	const char *end = frame_value(s, em);
	unsigned long crc = end != NULL ? crc32_z(0, (const Bytef *)s->p, end - s->p) : f->names_crc;

	if (f->names_crc != 0 && crc != f->names_crc)
		stop_at_line(em, s->line, "these \"" NAMES_KEY "\" differ from the earlier ones; split the file here");
	f->names_crc = crc;
}

/* Moves over a value beside the path. What an answer of /query has beside its rows needs no note. */
static void leave_out(struct json_frames *f, struct errmsg *em)
{
	struct text_stream *s = f->stream;
	const char *name = json_frames_is_keyed(f) ? (const char *)f->key.data : "";
	const bool is_ok = strcmp(name, "status") == 0 && s->end - s->p >= 4 && memcmp(s->p, "\"ok\"", 4) == 0;
	const uint64_t line = s->line;
	struct search inside = {0};
	char key[EXAMPLE_SIZE];

	notes_example(key, name, strlen(name));
	if (strcmp(key, NAMES_KEY) == 0)
		check_names(f, em);
	if (em->err == DB_OK)
		walk(f, &inside, 0, em);
	if (strcmp(key, NAMES_KEY) == 0 ||
	    (strstr(f->path, ".rows") != NULL && (is_ok || is_among(key, " types row_count lsn node time_ms "))))
		return;
	if ((inside.has_elements || (inside.has_members && !is_among(key, ABOUT_PAGE))) && !is_among(key, ABOUT_ROWS))
		tally_add(&f->lost, line, key, strlen(key));
	else
		tally_add(&f->left_out, line, key, strlen(key));
}

static void enter(struct json_frames *f)
{
	f->closing[f->depth++] = *f->stream->p++ == '[' ? ']' : '}';
	f->is_first = true;
}

/* Moves from the beginning of an outermost value to the array or object at the path. A key may have dots. */
static bool descend(struct json_frames *f, const char *path, struct errmsg *em)
{
	struct text_stream *s = f->stream;

	f->began = s->line;
	while (*path != '\0' && (*s->p == '[' || *s->p == '{') && f->depth + 1 < JSON_LEVELS_MAX) {
		enter(f);
		for (size_t i = 0;; i++) {
			char index[24];
			const char *key = index;
			size_t len;

			if (!next_entry(f, f->closing[f->depth - 1], i == 0, em))
				return false;
			snprintf(index, sizeof(index), "%zu", i);
			key = json_frames_is_keyed(f) ? (const char *)f->key.data : key;
			len = strlen(key);
			if (strncmp(path + 1, key, len) == 0 && strchr(".", path[1 + len]) != NULL &&
			    (*s->p == '[' || *s->p == '{')) {
				path += 1 + len;
				break;
			}
			leave_out(f, em);
		}
	}
	return *path == '\0' && (*s->p == '[' || (*s->p == '{' && f->is_path_given));
}

/* Moves to the next row within the values of the file. */
static bool next_inside(struct json_frames *f, struct errmsg *em)
{
	while (f->depth == 0 || !next_entry(f, f->closing[f->depth - 1], f->is_first, em)) {
		while (f->depth > 0 && --f->depth > 0)
			while (next_entry(f, f->closing[f->depth - 1], false, em))
				leave_out(f, em);
		if (peek(f->stream, em) == EOF)
			return false;
		if (descend(f, f->path, em))
			enter(f);
		else if (f->path[0] == '\0' || em->err != DB_OK)
			return fail_expected(f->stream, "an array of rows, or the end of the file", f->began, em);
		else
			return stop_at_line(em, f->began,
					    "the JSON that begins here has no array or object at \"%.100s\"",
					    f->path + 1) == DB_OK;
	}
	f->is_first = false;
	return true;
}

enum db_err json_frames_rewind(struct json_frames *f, struct errmsg *em)
{
	f->depth = f->left_out.count = f->lost.count = f->names_crc = 0;
	return text_stream_rewind(f->stream, em);
}

const char *json_frames_names(struct json_frames *f, struct errmsg *em)
{
	const char *dot = strrchr(f->path, '.');
	char path[JSON_PATH_SIZE + sizeof(NAMES_KEY)];

	if (dot == NULL || json_frames_rewind(f, em) != DB_OK || peek(f->stream, em) == EOF)
		return NULL;
	snprintf(path, sizeof(path), "%.*s." NAMES_KEY, (int)(dot - f->path), f->path);
	return descend(f, path, em) && *f->stream->p == '[' ? frame_value(f->stream, em) : NULL;
}

const char *json_frames_next(struct json_frames *f, struct errmsg *em)
{
	struct text_stream *s = f->stream;

	if (f->is_lines ? peek(s, em) == EOF : !next_inside(f, em)) {
		if (f->notes != NULL && em->err == DB_OK) {
			notes_add(f->notes, NULL, &f->left_out,
				  "a key that describes the rows in \"%.100s\" is left out", f->path + 1);
			doubt_path(f, &f->lost, "the data under this key would be left out");
		}
		f->notes = NULL;
		return NULL;
	}
	if (*s->p == ',')
		stop_at_line(em, s->line, "a comma too many; remove it");
	else if (*s->p != '{' && *s->p != '[')
		fail_expected(s, "a JSON row, an object or an array (--format csv reads CSV)", s->line, em);
	return frame_value(s, em);
}

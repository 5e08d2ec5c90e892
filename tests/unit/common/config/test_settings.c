/*
 * test_settings.c - docs/reference/settings.md and grizzly-cluster.json(5) say what the table of settings says.
 *
 * Each page has a part between two marks that is made from common/config/config_keys.c. `make settings` runs this
 * program with --write, which regenerates that part. Without --write, the program fails if a page is out of date. It
 * looks for docs/ in $srcdir, which make sets, or else in the current directory.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/config_digest.h"
#include "common/config/config_key.h"
#include "common/file/textfile.h"
#include "tests/unit/unit.h"

#define PAGE_BYTES_MAX ((size_t)1 << 20)
#define PAGE_COLUMNS   120u

static bool is_size(const struct config_key *k)
{
	return strstr(k->name, "bytes") != NULL || strcmp(k->name, "sql_length_max") == 0;
}

/* Sizes in their largest whole unit. */
static void put_number(struct buf *out, const struct config_key *k, uint64_t v)
{
	static const char *const units[] = {"", " KiB", " MiB", " GiB", " TiB"};
	size_t unit = 0;

	while (is_size(k) && v > 0 && v % 1024 == 0 && unit < 4) {
		v /= 1024;
		unit++;
	}
	buf_printf(out, "%" PRIu64 "%s", v, units[unit]);
}

static void put_values(struct buf *out, const struct config_key *k)
{
	if (k->type != &config_number) {
		config_put_allowed(out, k);
		return;
	}
	put_number(out, k, k->min);
	buf_puts(out, k->max == INT64_MAX ? " or more" : " to ");
	if (k->max != INT64_MAX)
		put_number(out, k, k->max);
}

/* As the file has it, but without quotes around a word. */
static void put_default(struct buf *out, const struct config_key *k)
{
	static struct cluster_config defaults;
	struct buf value = {0};

	config_init(&defaults);
	config_put_value(&value, &defaults, k);
	if (k->type == &config_id)
		buf_puts(out, "random");
	else if (value.len > 2 && value.data[0] == '"')
		buf_put(out, value.data + 1, value.len - 2);
	else
		buf_put(out, value.data, value.len);
	if (is_size(k) && k->initial != 0) {
		buf_puts(out, " = ");
		put_number(out, k, k->initial);
	}
	buf_fini(&value);
}

/* ---- docs/reference/settings.md */

/* A list item: the name, default and range on its first line, then the description, wrapped at PAGE_COLUMNS. */
static void put_markdown_key(struct buf *out, const struct config_key *k)
{
	struct buf text = {0};
	size_t column = PAGE_COLUMNS;
	char *word, *rest;

	buf_puts(out, "- **`");
	buf_puts(out, config_full_name(k).text);
	buf_puts(out, "`** (");
	put_values(out, k);
	buf_puts(out, "; default ");
	put_default(out, k);
	buf_puts(out, ")\\");
	config_put_text(&text, k);
	buf_put_u8(&text, '\0');
	out->failed = out->failed || text.failed;
	for (rest = text.failed ? NULL : (char *)text.data; (word = strsep(&rest, " ")) != NULL;) {
		if (column + 1 + strlen(word) > PAGE_COLUMNS) {
			buf_puts(out, "\n ");
			column = 1;
		}
		buf_printf(out, " %s", word);
		column += 1 + strlen(word);
	}
	buf_puts(out, "\n");
	buf_fini(&text);
}

static void put_markdown_head(struct buf *out, bool common)
{
	buf_printf(out, "\n## %s settings\n\n", common ? "Common" : "Advanced");
}

/* ---- grizzly-cluster.json(5) */

/* Sentences begin on lines of their own; `code` is bold. */
static void put_manual_text(struct buf *out, const char *text, size_t len)
{
	bool code = false;
	size_t i;

	for (i = 0; i < len; i++) {
		if (text[i] == '`') {
			code = !code;
			buf_puts(out, code ? "\\fB" : "\\fR");
		} else if (text[i] == '-' && code) {
			buf_puts(out, "\\-");
		} else if (text[i] == ' ' && i > 0 && text[i - 1] == '.') {
			buf_puts(out, "\n");
		} else {
			buf_put(out, text + i, 1);
		}
	}
}

static void put_manual_key(struct buf *out, const struct config_key *k)
{
	struct buf text = {0};

	buf_puts(out, ".It Cm ");
	buf_puts(out, config_full_name(k).text);
	buf_puts(out, "\n(");
	put_values(out, k);
	buf_puts(out, ")\n");
	config_put_text(&text, k);
	put_manual_text(out, (const char *)text.data, text.len);
	buf_puts(out, "\nThe default is ");
	put_default(out, k);
	buf_puts(out, ".\n");
	buf_fini(&text);
}

static void put_manual_head(struct buf *out, bool common)
{
	buf_printf(out, "%s\n.Bl -tag -width Ds\n", common ? ".Ss Common settings" : ".El\n.Ss Advanced settings");
}

/* ---- pages */

static const struct page {
	const char *path;
	const char *begin, *end; /* the lines around the part */
	void (*put_head)(struct buf *out, bool common);
	void (*put_key)(struct buf *out, const struct config_key *k);
} pages[] = {
    {"docs/reference/settings.md", "<!-- from common/config/config_keys.c, by make settings: -->\n",
     "<!-- up to here -->\n", put_markdown_head, put_markdown_key},
    {"docs/man/grizzly-cluster.json.5", ".\\\" from common/config/config_keys.c, by make settings:\n",
     ".El\n.\\\" up to here\n", put_manual_head, put_manual_key},
};

static void put_part(struct buf *out, const struct page *page)
{
	const struct config_key *k;
	int common;

	for (common = 1; common >= 0; common--) {
		page->put_head(out, common);
		for (k = config_keys; k->name != NULL; k++)
			if ((k->use & CONFIG_UNLISTED) == 0 && ((k->use & CONFIG_COMMON) != 0) == common)
				page->put_key(out, k);
	}
}

/* What the page should be, of what it is. False: a mark is missing. */
static bool put_page(struct buf *out, const struct page *page, const char *text)
{
	const char *begin = strstr(text, page->begin);
	const char *end = begin == NULL ? NULL : strstr(begin, page->end);

	if (end == NULL)
		return false;
	buf_put(out, text, (size_t)(begin - text) + strlen(page->begin));
	put_part(out, page);
	buf_puts(out, end);
	return !out->failed;
}

static bool write_page(const char *path, const struct buf *content)
{
	FILE *f = fopen(path, "we");
	bool written = f != NULL && fwrite(content->data, 1, content->len, f) == content->len;

	return f != NULL && fclose(f) == 0 && written;
}

/* False: the page says something else than the table, or cannot be made right. */
static bool do_page(const struct page *page, bool write)
{
	const char *srcdir = getenv("srcdir");
	struct buf is = {0}, right = {0};
	struct errmsg em = {0};
	char path[PATH_MAX];
	bool good = false;

	snprintf(path, sizeof(path), "%s/%s", srcdir != NULL ? srcdir : ".", page->path);
	if (textfile_read(&is, AT_FDCWD, path, PAGE_BYTES_MAX, &em) != DB_OK)
		fprintf(stderr, "%s\n", em.text);
	buf_put_u8(&is, '\0');
	if (!is.failed && put_page(&right, page, (const char *)is.data)) {
		good = right.len + 1 == is.len && memcmp(right.data, is.data, right.len) == 0;
		if (!good && write)
			good = write_page(path, &right);
	}
	if (!good)
		fprintf(stderr, "%s is not what common/config/config_keys.c says: run make settings\n", path);
	buf_fini(&is);
	buf_fini(&right);
	return good;
}

static bool do_pages(bool write)
{
	bool good = true;
	size_t i;

	for (i = 0; i < sizeof(pages) / sizeof(pages[0]); i++)
		good = do_page(&pages[i], write) && good;
	return good;
}

UNIT_TEST(the_pages_match_the_table_of_settings)
{
	CU_ASSERT(do_pages(false));
}

int main(int argc, char **argv)
{
	if (argc == 2 && strcmp(argv[1], "--write") == 0)
		return do_pages(true) ? EXIT_SUCCESS : EXIT_FAILURE;
	return unit_run("settings", NULL);
}

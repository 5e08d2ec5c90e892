/*
 * config_new.c - the cluster.json of a new cluster, with a word on every setting: see config_put_new().
 *
 * The settings that people set stand first, those of other objects commented out. The others follow in one long
 * comment, in which they do not repeat objects that the file has.
 */
#include <string.h>

#include "common/config/config_key.h"

#define LINE_COLUMNS 110u

/* How one half of the settings is written. */
struct form {
	bool common;
	const char *object;              /* begins the lines that open and close an object */
	const char *key;                 /* begins the lines of its settings */
	const char *open, *more, *close; /* around a comment, and before its further lines */
};

/* Without their first "//" lines are JSON with comments. */
static const struct form common = {true, "\t// ", "\t//\t", "/* ", "   ", " */"};
static const struct form rare = {false, "\t", "\t\t", "// ", "// ", ""};

/* Changes text: its spaces where lines end. */
static void put_comment(struct buf *out, const char *indent, const struct form *f, struct buf *text)
{
	size_t i, space = 0, begin = 0;

	for (i = 0; i < text->len; i++) {
		if (text->data[i] == ' ')
			space = i;
		if (i - begin >= LINE_COLUMNS && space > begin) {
			text->data[space] = '\n';
			begin = space;
		}
	}
	buf_printf(out, "%s%s", indent, f->open);
	for (i = 0; i < text->len; i++) {
		if (text->data[i] == '\n')
			buf_printf(out, "\n%s%s", indent, f->more);
		else if (text->data[i] != '`')
			buf_put_u8(out, text->data[i]);
	}
	buf_printf(out, "%s\n", f->close);
}

static void put_key(struct buf *out, const struct cluster_config *c, const struct config_key *k, const struct form *f)
{
	const char *indent = k->section[0] != '\0' ? f->key : "\t";
	struct buf text = {0};

	config_put_text(&text, k);
	if (k->words != NULL) {
		buf_puts(&text, " May be ");
		config_put_allowed(&text, k);
		buf_puts(&text, ".");
	}
	put_comment(out, indent, f, &text);
	buf_printf(out, "%s\"%s\": ", indent, k->name);
	buf_clear(&text);
	config_put_value(&text, c, k);
	for (size_t i = 0; i < text.len; i++) /* a star and a slash in a string must not end the comment */
		buf_printf(out, i > 0 && text.data[i - 1] == '*' && text.data[i] == '/' ? "\\%c" : "%c", text.data[i]);
	buf_puts(out, ",\n");
	out->failed = out->failed || text.failed;
	buf_fini(&text);
}

static void put_keys(struct buf *out, const struct cluster_config *c, const struct form *f)
{
	const struct config_key *k;
	const char *section = "";

	for (k = config_keys; k->name != NULL; k++) {
		if (((k->use & CONFIG_COMMON) != 0) != f->common)
			continue;
		if (strcmp(section, k->section) != 0) {
			if (section[0] != '\0')
				buf_printf(out, "%s},\n", f->object);
			buf_printf(out, "\n%s\"%s\": {\n", f->object, k->section);
			section = k->section;
		}
		put_key(out, c, k, f);
	}
	buf_printf(out, "%s},\n", f->object);
}

static const char head[] =
    "// Configuration of a Grizzly cluster: JSON that may contain comments and trailing commas.\n"
    "// Changes take effect at the next start. `grizzly-supervisor reload` applies the settings that say so.\n"
    "// Settings that are commented out show their defaults.\n{\n";
static const char rare_head[] =
    "\n\t/* Advanced settings, with their defaults. To change one, copy it into the object of that name above.\n\n";

void config_put_new(struct buf *out, const struct cluster_config *c)
{
	buf_puts(out, head);
	put_keys(out, c, &common);
	buf_puts(out, rare_head);
	put_keys(out, c, &rare);
	buf_puts(out, "\t*/\n}\n");
}

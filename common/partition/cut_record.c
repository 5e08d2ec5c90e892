/* cut_record.c - see cut_record.h. */
#include "common/partition/cut_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/hex.h"
#include "common/json/json.h"

#define FORMAT 1

unsigned cut_folder_of(const char *url)
{
	const char *slash = memrchr(url, '/', strlen(url) - (url[0] != '\0'));
	unsigned k;
	char rest = '/';

	return sscanf(slash != NULL ? slash + 1 : url, "partition%3u%c", &k, &rest) >= 1 && rest == '/' && k > 1 &&
		       k <= PARTITIONS_MAX
		   ? k
		   : 0;
}

void cut_id_format(char out[CUT_ID_TEXT_MAX], struct txn_id id)
{
	snprintf(out, CUT_ID_TEXT_MAX, "%016" PRIx64 "%016" PRIx64, id.time_us, id.random);
}

bool cut_id_parse(struct txn_id *id, const char *text)
{
	return text != NULL && strspn(text, "0123456789abcdef") == CUT_ID_TEXT_MAX - 1 &&
	       text[CUT_ID_TEXT_MAX - 1] == '\0' &&
	       sscanf(text, "%16" SCNx64 "%16" SCNx64, &id->time_us, &id->random) == 2;
}

void cut_record_put(struct buf *out, const struct cut_record *r)
{
	struct json *root = json_new_object(), *parts = json_new_array();
	char id[CUT_ID_TEXT_MAX];

	cut_id_format(id, r->id);
	json_add_int(root, "format", FORMAT);
	json_add_string(root, "cut", id);
	json_add_int(root, "time_us", (int64_t)r->time_us);
	json_add_int(root, "version", (int64_t)r->version);
	for (const struct cut_part *p = r->parts; p < r->parts + r->count; p++) {
		struct json *part = json_add(parts, NULL, json_new_object());

		json_add_int(part, "partition", p->number);
		json_add_string(part, "addresses", p->addresses);
		json_add_string(part, "cluster", hex_id(p->cluster_id).text);
		json_add_int(part, "lsn", (int64_t)p->lsn);
		json_add_int(part, "folder", p->folder);
	}
	json_add(root, "partitions", parts);
	json_write_indented(out, root);
	buf_put_u8(out, '\n');
	json_free(root);
}

static enum db_err take_part(struct cut_record *r, const struct json *from)
{
	const int64_t number = json_get_int(from, "partition"), lsn = json_get_int(from, "lsn");
	const char *addresses = json_get_string(from, "addresses"), *cluster = json_get_string(from, "cluster");
	struct cut_part part = {
	    .number = (unsigned)number, .lsn = (uint64_t)lsn, .folder = (unsigned)json_get_int(from, "folder")};

	if (number <= (r->count > 0 ? r->parts[r->count - 1].number : 0) || number > PARTITIONS_MAX || lsn < 0 ||
	    addresses == NULL || cluster == NULL || !hex_parse(part.cluster_id, sizeof(part.cluster_id), cluster))
		return DB_CORRUPT;
	part.addresses = strdup(addresses);
	r->parts[r->count++] = part;
	return part.addresses != NULL ? DB_OK : DB_NOMEM;
}

enum db_err cut_record_parse(struct cut_record *r, const struct buf *text, const char *name, struct errmsg *em)
{
	struct json *root = json_parse(text->data, text->len, NULL), *part = json_first(json_get(root, "partitions"));
	const bool has_id = cut_id_parse(&r->id, json_get_string(root, "cut"));
	enum db_err err = json_get_int(root, "format") == FORMAT && has_id && part != NULL ? DB_OK : DB_CORRUPT;

	r->time_us = (uint64_t)json_get_int(root, "time_us");
	r->version = (uint64_t)json_get_int(root, "version");
	for (; part != NULL && err == DB_OK; part = json_next(part))
		err = take_part(r, part);
	json_free(root);
	if (err == DB_OK)
		return DB_OK;
	return errmsg_set(
	    em, err, err == DB_NOMEM ? "no memory for \"%s\"" : "\"%s\" is damaged, or from a later release", name);
}

void cut_record_fini(struct cut_record *r)
{
	while (r->count > 0)
		free(r->parts[--r->count].addresses);
}

/* xml.c - see xml.h. */
#include "common/bucket/xml.h"

#include <assert.h>
#include <expat.h>
#include <limits.h>
#include <stdio.h>

#include "common/base/buf.h"

struct reader {
	XML_Parser parser;
	const struct xml_field *fields;
	void *arg;
	char path[512];  /* of the open element: "/Error/Code" */
	struct buf text; /* since the last start tag */
	bool is_leaf;    /* no element has ended since then */
	enum db_err err; /* expat may call a handler again after it was stopped */
	struct errmsg *em;
};

static void stop(struct reader *r, enum db_err err)
{
	r->err = err;
	XML_StopParser(r->parser, XML_FALSE);
}

static void on_doctype(void *arg, const char *, const char *, const char *, int)
{
	struct reader *r = arg;

	stop(r, errmsg_set(r->em, DB_CORRUPT, "the XML has a DTD"));
}

static void on_start(void *arg, const char *name, const char **)
{
	struct reader *r = arg;
	const char *colon = strchr(name, ':');
	const size_t len = strlen(r->path), room = sizeof(r->path) - len;

	if ((size_t)snprintf(r->path + len, room, "/%s", colon != NULL ? colon + 1 : name) >= room)
		stop(r, errmsg_set(r->em, DB_CORRUPT, "the XML is nested too deeply"));
	r->text.len = 0;
	r->is_leaf = true;
}

static void on_text(void *arg, const char *text, int len)
{
	struct reader *r = arg;

	buf_put(&r->text, text, (size_t)len);
	if (r->text.failed)
		stop(r, errmsg_set(r->em, DB_NOMEM, "out of memory"));
}

static void on_end(void *arg, const char *)
{
	struct reader *r = arg;
	const size_t len = strlen(r->path);
	enum db_err err;

	for (const struct xml_field *f = r->fields; f->path != NULL && r->err == DB_OK; f++) {
		const bool has_text = r->is_leaf && r->text.len > 0 && r->text.len < f->size;

		if (strlen(f->path) > len || strcmp(r->path + len - strlen(f->path), f->path) != 0)
			continue;
		snprintf(f->out, f->size, "%.*s", (int)r->text.len, has_text ? (const char *)r->text.data : "");
		if (f->on_end != NULL && (err = f->on_end(r->arg, r->em)) != DB_OK)
			stop(r, err);
	}
	*strrchr(r->path, '/') = '\0';
	r->is_leaf = false;
}

enum db_err xml_read(struct xml document, const struct xml_field *fields, void *arg, struct errmsg *em)
{
	struct reader r = {.parser = XML_ParserCreate(NULL), .fields = fields, .arg = arg, .em = em};

	assert(document.len <= INT_MAX);
	if (r.parser == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	XML_SetUserData(r.parser, &r);
	XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
	XML_SetElementHandler(r.parser, on_start, on_end);
	XML_SetCharacterDataHandler(r.parser, on_text);
	/* In one call, because expat scans a token again for each part in which it arrives. */
	if (XML_Parse(r.parser, document.text, (int)document.len, XML_TRUE) != XML_STATUS_OK && r.err == DB_OK) {
		const enum XML_Error code = XML_GetErrorCode(r.parser);

		r.err = errmsg_set(em, code == XML_ERROR_NO_MEMORY ? DB_NOMEM : DB_CORRUPT, "cannot read the XML: %s",
				   XML_ErrorString(code));
	}
	XML_ParserFree(r.parser);
	buf_fini(&r.text);
	return r.err;
}

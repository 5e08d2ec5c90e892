/* timeline.c - see timeline.h. */
#include "supervisor/datadir/timeline.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/config/seats.h"
#include "common/file/json_log.h"

static const char *const kind_names[] = {
#define X(kind, name) name,
    TIMELINE_KINDS(X)
#undef X
};

static void add_number(struct json *to, const char *key, uint64_t v, uint64_t nothing)
{
	if (v != nothing)
		json_add_int(to, key, (int64_t)(v & INT64_MAX));
}

static struct json *to_json(const struct timeline_note *note, uint32_t number, const char *text)
{
	struct json *to = json_log_entry(clock_wall_us(), NULL);

	add_number(to, "mono_ms", clock_mono_ms(), TIMELINE_NONE);
	json_add_string(to, "event", kind_names[note->kind]);
	if (number != TIMELINE_NOBODY)
		json_add_string(to, "node", seats_id(number).text);
	add_number(to, "term", note->term, 0);
	add_number(to, "last_term", note->last.term, 0);
	add_number(to, "lsn", note->last.lsn, 0);
	add_number(to, "pid", note->pid, 0);
	if (note->code != TIMELINE_NO_CODE)
		add_number(to, "code", (uint64_t)note->code, TIMELINE_NONE);
	add_number(to, "signal", (uint64_t)note->signal, 0);
	add_number(to, "restart_ms", note->restart_ms, TIMELINE_NONE);
	add_number(to, "silent_ms", note->silent_ms, TIMELINE_NONE);
	add_number(to, "outage_ms", note->outage_ms, TIMELINE_NONE);
	add_number(to, "outage_heard_ms", note->outage_heard_ms, TIMELINE_NONE);
	json_add_string(to, "text", text);
	return to;
}

void timeline_append(struct timeline *t, const struct timeline_note *note, uint32_t number, const char *text)
{
	struct json *json = to_json(note, number, text);
	struct errmsg em = {0};
	enum db_err err;

	if (t != NULL && t->host != NULL)
		json_add_string(json, "host", t->host);
	err = json_log_append(TIMELINE_PATH, t != NULL ? &t->fd : NULL, json, &em);
	if (err != DB_OK && (t == NULL || !t->failing))
		log_error("the timeline lacks events from now on: %s", em.text);
	if (t != NULL)
		t->failing = err != DB_OK;
}

void timeline_append_process(struct timeline *t, enum timeline_kind kind, uint32_t number, uint64_t term, uint64_t pid,
			     const char *text)
{
	struct timeline_note note = timeline_note_of(kind);

	note.term = term;
	note.pid = pid;
	timeline_append(t, &note, number, text);
}

/* statement_stats.c - see statement_stats.h. */
#include "common/api/statement_stats.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/api/answer.h"
#include "common/sql/form.h"

#define WAYS 16 /* the slots of the table that a form may take */

static void add(struct form_totals *to, const struct form_totals *from)
{
	to->calls += from->calls;
	to->total_us += from->total_us;
	to->max_us = MAX(to->max_us, from->max_us);
	to->rows += from->rows;
	to->errors += from->errors;
	to->conflicts += from->conflicts;
	to->scanned += from->scanned;
}

/* A form that has only scans here is weighed by their approximate time. */
static uint64_t weight(const struct form_totals *f)
{
	return f->calls + f->total_us + f->scanned / 16;
}

static void move_to_table(struct statement_stats *table, struct form_totals *form)
{
	struct form_totals *set = &table->forms[form->hash % (STATS_FORMS / WAYS) * WAYS], *slot = set;

	if (form->hash == 0)
		return;
	pthread_mutex_lock(&table->mutex);
	for (struct form_totals *f = set; f < set + WAYS && slot->hash != form->hash; f++)
		if (f->hash == form->hash || f->hash == 0 || weight(f) < weight(slot))
			slot = f;
	if (slot->hash == form->hash && slot->sql != NULL) {
		add(slot, form);
		free(form->sql);
	} else {
		if (slot->hash == form->hash)
			add(form, slot);
		free(slot->sql);
		*slot = *form;
	}
	pthread_mutex_unlock(&table->mutex);
	*form = (struct form_totals){0};
}

static struct form_totals *take_slot(struct stats_cache *c, uint64_t hash)
{
	struct form_totals *slot = &c->forms[(uint32_t)hash % c->form_count];

	if (slot->hash != hash)
		move_to_table(c->table, slot);
	slot->hash = hash;
	return slot;
}

static struct form_totals *slot_of_text(struct stats_cache *c, const char *sql, size_t len)
{
	const uint64_t text = XXH3_64bits(sql, len), i = text % STATS_CACHE_TEXTS;
	struct form_totals *slot = &c->forms[(uint32_t)c->texts[i].form % c->form_count];
	struct sql_form form;

	if (c->texts[i].text == text && slot->hash == c->texts[i].form && slot->sql != NULL)
		return slot;
	sql_form_of(&form, sql, len);
	c->texts[i].text = text;
	c->texts[i].form = form.hash;
	slot = take_slot(c, form.hash);
	if (slot->sql == NULL)
		slot->sql = strdup(form.text); /* If memory is short, the next call tries again. */
	return slot;
}

void stats_add(struct stats_cache *c, const char *sql, size_t len, const struct form_totals *call)
{
	add(sql != NULL ? slot_of_text(c, sql, len) : take_slot(c, call->hash), call);
}

void stats_flush(struct stats_cache *c)
{
	for (size_t i = 0; i < c->form_count; i++)
		move_to_table(c->table, &c->forms[i]);
}

void stats_put_rows(struct statement_stats *table, struct buf *out)
{
	pthread_mutex_lock(&table->mutex);
	for (const struct form_totals *f = table->forms; f < table->forms + STATS_FORMS; f++) {
		if (f->hash == 0)
			continue;
		buf_printf(out, "[%" PRId64 ",", (int64_t)f->hash);
		json_put_string(out, f->sql != NULL ? f->sql : "", f->sql != NULL ? strlen(f->sql) : 0);
		buf_printf(out,
			   ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 "],",
			   f->calls, f->total_us, f->max_us, f->rows, f->errors, f->conflicts, f->scanned);
	}
	pthread_mutex_unlock(&table->mutex);
}

void stats_fini(struct statement_stats *table)
{
	for (size_t i = 0; i < STATS_FORMS; i++)
		free(table->forms[i].sql);
	pthread_mutex_destroy(&table->mutex);
}

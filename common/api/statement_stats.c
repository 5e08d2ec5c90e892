/* statement_stats.c - see statement_stats.h. */
#include "common/api/statement_stats.h"

#include <stdlib.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/api/activity_rows.h"
#include "common/sql/form.h"
#include "common/sql/lexer.h"

#define WAYS      64    /* the slots of a set, of which a form may take any */
#define SET_BYTES 16384 /* for the texts of a set. SHOW STATEMENTS needs several copies of every node's texts. */

static void add(struct form_totals *to, const struct form_totals *from)
{
	to->calls += from->calls;
	to->total_us += from->total_us;
	to->max_us = MAX(to->max_us, from->max_us);
	to->rows += from->rows;
	to->errors += from->errors;
	to->conflicts += from->conflicts;
	to->scanned += from->scanned;
	to->vm_steps += from->vm_steps;
}

/* A form that has only the work of steps here is weighed by its approximate time. */
static uint64_t weight(const struct form_totals *f)
{
	return f->calls + f->total_us + f->vm_steps / 64;
}

/* Returns the form's own slot or a free one, after evicting as many others as its text needs. */
static struct form_totals *make_room(struct form_totals *set, const struct form_totals *form)
{
	for (;;) {
		struct form_totals *slot = NULL, *lightest = NULL;
		size_t bytes = form->sql_len;

		for (struct form_totals *f = set; f < set + WAYS; f++) {
			if (f->hash == form->hash || (f->hash == 0 && slot == NULL)) {
				slot = f;
			} else if (f->hash != 0) {
				bytes += f->sql_len;
				lightest = lightest == NULL || weight(f) < weight(lightest) ? f : lightest;
			}
		}
		if (lightest == NULL || (slot != NULL && bytes <= SET_BYTES))
			return slot;
		free(lightest->sql);
		*lightest = (struct form_totals){0};
	}
}

static void move_to_table(struct statement_stats *table, struct form_totals *form)
{
	struct form_totals *slot;

	if (form->hash == 0)
		return;
	pthread_mutex_lock(&table->mutex);
	slot = make_room(&table->forms[form->hash % (STATS_FORMS / WAYS) * WAYS], form);
	if (slot->sql != NULL) {
		add(slot, form);
		free(form->sql);
	} else {
		add(form, slot);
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

/* Leaves out a literal after the last "=", so that a lookup by key is not normalized again for each key. If a quote
 * follows, the "=" may itself be quoted. */
static uint64_t hash_text(const char *sql, size_t len)
{
	const char *end = sql + len, *equals = memrchr(sql, '=', len);
	const struct sql_token value = sql_token_take(&(struct sql_lexer){equals != NULL ? equals + 1 : end, end});
	bool is_literal = sql_token_is_literal(&value);

	for (const char *p = value.end; is_literal && p < end; p++)
		is_literal = !sql_is_quote(*p) && *p != ']';
	if (!is_literal)
		return XXH3_64bits(sql, len);
	return XXH3_64bits_withSeed(value.end, (size_t)(end - value.end),
				    XXH3_64bits(sql, (size_t)(value.start - sql)));
}

static struct form_totals *slot_of_text(struct stats_cache *c, const char *sql, size_t len, uint64_t quoted_strings)
{
	const uint64_t text = hash_text(sql, len) + quoted_strings, i = text % STATS_CACHE_TEXTS;
	struct form_totals *slot = &c->forms[(uint32_t)c->texts[i].form % c->form_count];
	struct sql_form form;

	if (c->texts[i].text == text && slot->hash == c->texts[i].form && slot->sql != NULL)
		return slot;
	c->texts[i].text = text;
	c->texts[i].form = sql_form_hash(sql, len, quoted_strings);
	slot = take_slot(c, c->texts[i].form);
	if (slot->sql != NULL)
		return slot;
	sql_form_with(&form, sql, len, (struct sql_form_options){SQL_FORM_SIZE, .quoted_strings = quoted_strings});
	if ((slot->sql = strdup(form.text)) != NULL) /* else the next call tries again */
		slot->sql_len = form.len;
	return slot;
}

void stats_add(struct stats_cache *c, const char *sql, size_t len, const struct form_totals *call)
{
	add(sql != NULL ? slot_of_text(c, sql, len, call->quoted_strings) : take_slot(c, call->hash), call);
}

void stats_flush(struct stats_cache *c)
{
	for (size_t i = 0; i < c->form_count; i++)
		move_to_table(c->table, &c->forms[i]);
}

void stats_put_rows(struct statement_stats *table, struct buf *out)
{
	pthread_mutex_lock(&table->mutex);
	for (const struct form_totals *f = table->forms; f < table->forms + STATS_FORMS; f++)
		if (f->hash != 0)
			activity_rows_put_form(out, f);
	pthread_mutex_unlock(&table->mutex);
}

void stats_clear(struct statement_stats *table)
{
	pthread_mutex_lock(&table->mutex);
	for (size_t i = 0; i < STATS_FORMS; i++) {
		free(table->forms[i].sql);
		table->forms[i] = (struct form_totals){0};
	}
	pthread_mutex_unlock(&table->mutex);
}

void stats_fini(struct statement_stats *table)
{
	stats_clear(table);
	pthread_mutex_destroy(&table->mutex);
}

/* page_diff.c - see page_diff.h. */
#include "common/store/adoption/page_diff.h"

#include <string.h>

#include "common/store/adoption/btree.h"
#include "common/store/adoption/free_list.h"

/* The database before or after the transaction. */
struct side {
	const struct db_view *view;
	struct schema_roots *schema;
	struct pgno_set free;
	struct pgno_set exempt;  /* the pages of the exempt b-tree */
	struct pgno_set targets; /* the roots, and the targets of the pointers in the changed pages */
};

struct comparison {
	const struct page_txn *txn;
	struct page_diff *diff;
	struct side before, after;
};

static bool read_side(struct side *s, struct refusal *why)
{
	return schema_roots_read(s->schema, s->view, why) && free_list_collect(s->view, &s->free, why);
}

static void side_fini(struct side *s)
{
	pgno_set_fini(&s->free);
	pgno_set_fini(&s->exempt);
	pgno_set_fini(&s->targets);
}

/* The exempt b-tree does not count. So its old pages stay as they are, and the pages that it has gained are free. */
static bool is_in_use(const struct side *s, uint32_t pgno)
{
	return pgno <= s->view->size_pages && pgno != page_format_lock_byte_pgno(s->view->format) &&
	       !pgno_set_has(&s->free, pgno) && !pgno_set_has(&s->exempt, pgno);
}

static bool find_exempt_pages(struct comparison *c, struct refusal *why)
{
	const uint32_t root = c->txn->exempt_root;

	if (!pgno_set_has(&c->before.schema->roots, root))
		return true;
	if (!pgno_set_has(&c->after.schema->roots, root))
		return refuse(why, ADOPTION_SHARED_TABLE, "the transaction has dropped a shared table");
	if (!btree_collect_tree(c->before.view, root, &c->before.exempt, why) ||
	    !btree_collect_tree(c->after.view, root, &c->after.exempt, why))
		return false;
	for (size_t i = 0; i < c->before.exempt.count; i++)
		if (is_in_use(&c->after, c->before.exempt.pages[i]))
			return refuse(why, ADOPTION_SHARED_TABLE,
				      "the transaction has reused page %u of a shared table",
				      c->before.exempt.pages[i]);
	return true;
}

/* ---- classifying pages */

/* SQLite also writes the pages that a rollback to a savepoint has restored. */
static bool note_if_modified(struct comparison *c, uint32_t pgno, struct refusal *why)
{
	const uint8_t *before = db_view_page(c->before.view, pgno, why);
	const uint8_t *after = db_view_page(c->after.view, pgno, why);

	if (before == NULL || after == NULL)
		return false;
	return memcmp(before, after, c->after.view->format.page_size) == 0 ||
	       collect_page(&c->diff->modified, pgno, why);
}

static bool classify(struct comparison *c, uint32_t pgno, struct refusal *why)
{
	const bool was_used = is_in_use(&c->before, pgno), is_used = is_in_use(&c->after, pgno);

	if (was_used && is_used)
		return note_if_modified(c, pgno, why);
	if (was_used)
		return collect_page(&c->diff->freed, pgno, why);
	if (!is_used)
		return true;
	if (!pgno_set_has(c->txn->written, pgno))
		return refuse(why, ADOPTION_BAD_STRUCTURE, "page %u was allocated but not written", pgno);
	return collect_page(&c->diff->allocated, pgno, why);
}

static bool classify_set(struct comparison *c, const struct pgno_set *set, struct refusal *why)
{
	for (size_t i = 0; i < set->count; i++)
		if (!classify(c, set->pages[i], why))
			return false;
	return true;
}

/* No other page can have changed its bytes or its use. */
static bool classify_pages(struct comparison *c, struct refusal *why)
{
	if (c->after.view->size_pages < c->before.view->size_pages)
		return refuse(why, ADOPTION_FILE_FORMAT, "the transaction has shortened the file");
	for (uint32_t pgno = c->before.view->size_pages + 1; pgno <= c->after.view->size_pages; pgno++)
		if (!classify(c, pgno, why))
			return false;
	return collect_page(&c->diff->modified, 1, why) && classify_set(c, c->txn->written, why) &&
	       classify_set(c, &c->before.free, why) && classify_set(c, &c->after.free, why) &&
	       classify_set(c, &c->after.exempt, why);
}

/* ---- checking pointers */

static bool collect_roots(struct side *s, struct refusal *why)
{
	for (size_t i = 0; i < s->schema->roots.count; i++) {
		const uint32_t root = s->schema->roots.pages[i];
		const bool is_exempt_root = s->exempt.count > 0 && root == s->exempt.pages[0];

		if (!is_exempt_root && !collect_page_once(&s->targets, root, why))
			return false;
	}
	return true;
}

static bool collect_old_targets(struct comparison *c, const struct pgno_set *pages, struct refusal *why)
{
	for (size_t i = 0; i < pages->count; i++)
		if (!btree_collect_targets(c->before.view, pages->pages[i], &c->before.targets, why))
			return false;
	return true;
}

/* Also finds the referrers. */
static bool collect_new_targets(struct comparison *c, const struct pgno_set *pages, struct refusal *why)
{
	struct pgno_set *targets = &c->after.targets;

	for (size_t i = 0; i < pages->count; i++) {
		const size_t first_target = targets->count;

		if (!btree_collect_targets(c->after.view, pages->pages[i], targets, why))
			return false;
		for (size_t k = first_target; k < targets->count; k++)
			if (pgno_set_has(&c->diff->allocated, targets->pages[k]) &&
			    !collect_page(&c->diff->referrers, pages->pages[i], why))
				return false;
	}
	return true;
}

/* Checks that the pointers that only this side has lead exactly to the pages that only this side uses. */
static bool check_balance(const struct side *s, const struct side *other, const struct pgno_set *used_only_here,
			  struct refusal *why)
{
	for (size_t i = 0; i < s->targets.count; i++) {
		const uint32_t pgno = s->targets.pages[i];

		if (!is_in_use(s, pgno))
			return refuse(why, ADOPTION_BAD_STRUCTURE, "a pointer leads to the free page %u", pgno);
		if (!pgno_set_has(&other->targets, pgno) && !pgno_set_has(used_only_here, pgno))
			return refuse(why, ADOPTION_BAD_STRUCTURE, "page %u has gained or lost a pointer", pgno);
	}
	for (size_t i = 0; i < used_only_here->count; i++)
		if (!pgno_set_has(&s->targets, used_only_here->pages[i]))
			return refuse(why, ADOPTION_BAD_STRUCTURE, "page %u was allocated or freed without its pointer",
				      used_only_here->pages[i]);
	return true;
}

static bool check_pointers(struct comparison *c, struct refusal *why)
{
	const struct page_diff *d = c->diff;

	if (!collect_roots(&c->before, why) || !collect_old_targets(c, &d->modified, why) ||
	    !collect_old_targets(c, &d->freed, why))
		return false;
	if (!collect_roots(&c->after, why) || !collect_new_targets(c, &d->modified, why) ||
	    !collect_new_targets(c, &d->allocated, why))
		return false;
	return check_balance(&c->before, &c->after, &d->freed, why) &&
	       check_balance(&c->after, &c->before, &d->allocated, why);
}

/* ---- dependencies */

static bool depend_on(struct comparison *c, const struct pgno_set *set, struct refusal *why)
{
	for (size_t i = 0; i < set->count; i++) {
		const uint32_t pgno = set->pages[i];

		if (pgno != 1 && is_in_use(&c->before, pgno) && !collect_page(&c->diff->dependencies, pgno, why))
			return false;
	}
	return true;
}

/* SQLite frees and overwrites some pages without reading them, and may have parsed the schema long before. */
static bool find_dependencies(struct comparison *c, struct refusal *why)
{
	return depend_on(c, &c->before.schema->pages, why) && depend_on(c, c->txn->read, why) &&
	       depend_on(c, c->txn->written, why) && depend_on(c, &c->diff->freed, why);
}

bool page_diff_compute(struct page_diff *d, const struct page_txn *txn, struct refusal *why)
{
	struct schema_roots old_schema = {0};
	struct comparison c = {.txn = txn,
			       .diff = d,
			       .before = {.view = txn->before, .schema = &old_schema},
			       .after = {.view = txn->after, .schema = &d->schema}};
	const bool ok = read_side(&c.before, why) && read_side(&c.after, why) && find_exempt_pages(&c, why) &&
			classify_pages(&c, why) && check_pointers(&c, why) && find_dependencies(&c, why);

	pgno_set_sort(&d->allocated);
	pgno_set_sort(&d->modified);
	side_fini(&c.before);
	side_fini(&c.after);
	schema_roots_fini(&old_schema);
	return ok;
}

bool page_diff_has_image(const struct page_diff *d, uint32_t pgno)
{
	return pgno_set_has(&d->allocated, pgno) || pgno_set_has(&d->modified, pgno);
}

void page_diff_fini(struct page_diff *d)
{
	pgno_set_fini(&d->allocated);
	pgno_set_fini(&d->freed);
	pgno_set_fini(&d->modified);
	pgno_set_fini(&d->referrers);
	pgno_set_fini(&d->dependencies);
	schema_roots_fini(&d->schema);
}

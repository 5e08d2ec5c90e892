/* relocation.c - see relocation.h. */
#include "common/store/adoption/relocation.h"

#include <assert.h>

#include "common/store/adoption/btree.h"

uint32_t relocation_new_pgno(const struct relocation *r, uint32_t pgno)
{
	const struct pgno_set *allocated = &r->diff->allocated;

	return pgno_set_has(allocated, pgno) ? r->numbers.pages[pgno_set_rank(allocated, pgno)] : pgno;
}

/* ---- allocating and freeing */

/* The lowest pages become new numbers, and the others stay free. */
static bool divide_free_pages(struct relocation *r, struct pgno_set *taken, struct pgno_set *unused,
			      struct refusal *why)
{
	pgno_set_sort(taken);
	for (size_t i = 0; i < taken->count; i++) {
		const uint32_t pgno = taken->pages[i];

		if (pgno_set_has(&r->diff->dependencies, pgno))
			return refuse(why, ADOPTION_PAGE_CHANGED, "another write has freed page %u", pgno);
		if (!collect_page(i < r->diff->allocated.count ? &r->numbers : unused, pgno, why))
			return false;
	}
	return true;
}

static bool extend_file(struct relocation *r, struct refusal *why)
{
	while (r->numbers.count < r->diff->allocated.count) {
		if (++r->size_pages > DB_VIEW_PAGES_MAX)
			return refuse(why, ADOPTION_FILE_FORMAT, "the database would have %u pages", r->size_pages);
		if (r->size_pages != page_format_lock_byte_pgno(r->tip->format) &&
		    !collect_page(&r->numbers, r->size_pages, why))
			return false;
	}
	return true;
}

static bool release_pages(struct relocation *r, struct pgno_set *unused, struct refusal *why)
{
	for (size_t i = 0; i < r->diff->freed.count; i++)
		if (!collect_page_once(unused, r->diff->freed.pages[i], why))
			return false;
	pgno_set_sort(unused);
	return free_list_prepend(&r->free_list, r->tip->format, unused, &r->trunks, why);
}

/* Both the old and the new numbers ascend, so the pages keep the order in the file that SQLite has given them. */
static bool choose_numbers(struct relocation *r, struct refusal *why)
{
	struct pgno_set taken = {0}, unused = {0};
	size_t wanted = r->diff->allocated.count;
	bool ok;

	if (wanted == 0 && r->diff->freed.count > 0)
		wanted = 1; /* The freed pages fill up the first trunk. */
	r->size_pages = r->tip->size_pages;
	r->free_list = free_list_of(r->tip);
	ok = free_list_take(&r->free_list, r->tip, wanted, &taken, why) && divide_free_pages(r, &taken, &unused, why) &&
	     extend_file(r, why) && release_pages(r, &unused, why);
	pgno_set_fini(&taken);
	pgno_set_fini(&unused);
	return ok;
}

/* ---- rewriting */

static uint8_t *edit(const struct relocation *r, uint32_t pgno)
{
	assert(page_diff_has_image(r->diff, pgno));
	return r->edit(r->after->arg, pgno);
}

struct referrer {
	const struct relocation *relocation;
	uint8_t *bytes;
};

static bool rewrite_pointer(void *arg, uint32_t at, uint32_t target, struct refusal *)
{
	const struct referrer *page = arg;

	store_u32be(page->bytes + at, relocation_new_pgno(page->relocation, target));
	return true;
}

static bool rewrite_pointers(const struct relocation *r, struct refusal *why)
{
	for (size_t i = 0; i < r->diff->referrers.count; i++) {
		const uint32_t pgno = r->diff->referrers.pages[i];

		if (!btree_visit_pointers(r->after, pgno, rewrite_pointer, &(struct referrer){r, edit(r, pgno)}, why))
			return false;
	}
	return true;
}

static bool rewrite_roots(const struct relocation *r, struct refusal *why)
{
	for (size_t i = 0; i < r->diff->schema.marked_count; i++) {
		const struct marked_root *m = &r->diff->schema.marked[i];
		uint8_t number[PGNO_BYTES];

		store_u32be(number, relocation_new_pgno(r, m->root));
		for (size_t k = 0; k < PGNO_BYTES; k++) {
			if (!page_diff_has_image(r->diff, m->bytes[k].pgno))
				return refuse(why, ADOPTION_BAD_STRUCTURE, "the new root %u is in an old page",
					      m->root);
			edit(r, m->bytes[k].pgno)[m->bytes[k].at] = number[k];
		}
	}
	return true;
}

static void rewrite_header(const struct relocation *r)
{
	const uint32_t change_counter = load_u32be(r->tip->first + DB_HEADER_CHANGE_COUNTER) + 1;
	uint8_t *first = edit(r, 1);

	store_u32be(first + DB_HEADER_CHANGE_COUNTER, change_counter);
	store_u32be(first + DB_HEADER_VALID_FOR, change_counter);
	store_u32be(first + DB_HEADER_SIZE_PAGES, r->size_pages);
	store_u32be(first + DB_HEADER_FIRST_TRUNK, r->free_list.first_trunk);
	store_u32be(first + DB_HEADER_FREE_PAGES, r->free_list.page_count);
}

/* ---- checking the result */

/* Reads the new database. */
static const uint8_t *read_result(void *arg, uint32_t pgno)
{
	const struct relocation *r = arg;

	if (pgno_set_has(&r->numbers, pgno))
		return r->after->read(r->after->arg, r->diff->allocated.pages[pgno_set_rank(&r->numbers, pgno)]);
	if (pgno_set_has(&r->diff->modified, pgno))
		return r->after->read(r->after->arg, pgno);
	for (size_t i = 0; i < r->trunks.count; i++)
		if (r->trunks.pgnos[i] == pgno)
			return r->trunks.images + i * r->tip->format.page_size;
	return r->tip->read(r->tip->arg, pgno);
}

/* targets begins with the roots. The rewritten pages must add each other new page, and the new trunks each freed page.
 * No page may be added twice, so none of them is both free and in use. */
static bool check_targets(const struct relocation *r, const struct db_view *result, struct pgno_set *targets,
			  struct refusal *why)
{
	struct free_list list = free_list_of(result);

	for (size_t i = 0; i < r->diff->referrers.count; i++)
		if (!btree_collect_targets(result, relocation_new_pgno(r, r->diff->referrers.pages[i]), targets, why))
			return false;
	for (size_t i = 0; i < r->numbers.count; i++)
		if (!pgno_set_has(targets, r->numbers.pages[i]))
			return refuse(why, ADOPTION_BAD_STRUCTURE, "the new page %u has no pointer",
				      r->numbers.pages[i]);
	for (size_t i = 0; i < r->trunks.count; i++)
		if (!free_list_take(&list, result, targets->count + 1, targets, why))
			return false;
	for (size_t i = 0; i < r->diff->freed.count; i++)
		if (!pgno_set_has(targets, r->diff->freed.pages[i]))
			return refuse(why, ADOPTION_BAD_STRUCTURE, "the freed page %u is lost",
				      r->diff->freed.pages[i]);
	return true;
}

static int64_t pages_in_use(const struct db_view *v)
{
	const bool has_lock_byte_page = v->size_pages >= page_format_lock_byte_pgno(v->format);

	return (int64_t)v->size_pages - has_lock_byte_page - free_list_of(v).page_count;
}

static bool check_page_count(const struct relocation *r, const struct db_view *result, struct refusal *why)
{
	const int64_t growth = (int64_t)r->diff->allocated.count - (int64_t)r->diff->freed.count;

	if (pages_in_use(result) != pages_in_use(r->tip) + growth)
		return refuse(why, ADOPTION_BAD_STRUCTURE, "the relocation has changed the number of pages in use");
	return true;
}

/* Parses all that was rewritten once more, because a wrong pointer would get a valid checksum and reach every node. */
static bool check_result(struct relocation *r, struct refusal *why)
{
	struct db_view result = {.format = r->tip->format, .size_pages = r->size_pages, .read = read_result, .arg = r};
	struct schema_roots schema = {0};
	bool ok = db_view_open(&result, why) && check_page_count(r, &result, why) &&
		  schema_roots_read(&schema, &result, why) && check_targets(r, &result, &schema.roots, why);

	if (ok && schema.marked_count > 0)
		ok = refuse(why, ADOPTION_BAD_STRUCTURE, "root %u has kept its mark", schema.marked[0].root);
	schema_roots_fini(&schema);
	return ok;
}

bool relocation_run(struct relocation *r, struct refusal *why)
{
	if (!choose_numbers(r, why) || !rewrite_pointers(r, why) || !rewrite_roots(r, why))
		return false;
	rewrite_header(r);
	return check_result(r, why);
}

void relocation_fini(struct relocation *r)
{
	pgno_set_fini(&r->numbers);
	new_trunks_fini(&r->trunks);
}

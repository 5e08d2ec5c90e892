/* db_view.c - see db_view.h. */
#include "common/store/adoption/db_view.h"

#include <assert.h>
#include <string.h>

#define USABLE_SIZE_MIN 480u /* as in SQLite */

static const uint8_t *read_page(const struct db_view *v, uint32_t pgno, struct refusal *why)
{
	const uint8_t *page = v->read(v->arg, pgno);

	if (page == NULL) {
		errmsg_set(&why->em, DB_CORRUPT, "page %u is damaged", pgno);
		refuse_for_error(why);
	}
	return page;
}

static bool has_format(const uint8_t *first, struct page_format format)
{
	const uint32_t stored_size = load_u16be(first + DB_HEADER_PAGE_SIZE);

	return (stored_size == 1 ? 65536 : stored_size) == format.page_size &&
	       first[DB_HEADER_RESERVED_BYTES] == format.reserved_bytes &&
	       page_format_usable_size(format) >= USABLE_SIZE_MIN;
}

bool db_view_open(struct db_view *v, struct refusal *why)
{
	if (v->size_pages == 0 || v->size_pages > DB_VIEW_PAGES_MAX)
		return refuse(why, ADOPTION_FILE_FORMAT, "the database has %u pages", v->size_pages);
	v->first = read_page(v, 1, why);
	if (v->first == NULL)
		return false;
	if (!has_format(v->first, v->format))
		return refuse(why, ADOPTION_FILE_FORMAT, "the database has another page size, or other reserved bytes");
	if (load_u32be(v->first + DB_HEADER_LARGEST_ROOT) != 0)
		return refuse(why, ADOPTION_FILE_FORMAT, "the database uses auto_vacuum");
	if (load_u32be(v->first + DB_HEADER_SIZE_PAGES) != v->size_pages)
		return refuse(why, ADOPTION_FILE_FORMAT, "the database has %u pages, but its header says %u",
			      v->size_pages, load_u32be(v->first + DB_HEADER_SIZE_PAGES));
	return true;
}

bool db_view_check_pointer(const struct db_view *v, uint32_t pgno, struct refusal *why)
{
	if (pgno <= 1 || pgno > v->size_pages || pgno == page_format_lock_byte_pgno(v->format))
		return refuse(why, ADOPTION_BAD_STRUCTURE, "a pointer leads to page %u of %u", pgno, v->size_pages);
	return true;
}

const uint8_t *db_view_page(const struct db_view *v, uint32_t pgno, struct refusal *why)
{
	assert(v->first != NULL);
	if (pgno == 1)
		return v->first;
	return db_view_check_pointer(v, pgno, why) ? read_page(v, pgno, why) : NULL;
}

static bool has_same_range(const struct db_view *a, const struct db_view *b, size_t start, size_t end)
{
	return memcmp(a->first + start, b->first + start, end - start) == 0;
}

bool db_view_has_same_first_page(const struct db_view *a, const struct db_view *b)
{
	assert(a->format.page_size == b->format.page_size);
	return has_same_range(a, b, 0, DB_HEADER_CHANGE_COUNTER) &&
	       has_same_range(a, b, DB_HEADER_SCHEMA_COOKIE, DB_HEADER_VALID_FOR) &&
	       has_same_range(a, b, DB_HEADER_BYTES, a->format.page_size);
}

/* checksum.c - see checksum.h. */
#include "common/store/checksum.h"

#include <setjmp.h>
#include <signal.h>
#include <string.h>

#include "common/wal/fast_hash.h"

static const uint8_t zero_page[WAL_PAGE_SIZE];
static _Thread_local sigjmp_buf *volatile way_back; /* a signal handler can be given no argument */

static bool page_is_zero(const uint8_t *page)
{
	/* Nearly every page differs within its first bytes; the comparison with itself shifted by one is only paid for
	 * pages that are zero so far. */
	return page[0] == 0 && memcmp(page, page + 1, WAL_PAGE_SIZE - 1) == 0;
}

uint64_t checksum_page(uint32_t pgno, const uint8_t *page)
{
	if (page_is_zero(page))
		return 0;
	return XXH3_64bits_withSeed(page, WAL_PAGE_SIZE, pgno);
}

uint64_t checksum_pages(uint32_t first_pgno, const uint8_t *pages, size_t count)
{
	uint64_t checksum = 0;

	for (size_t i = 0; i < count; i++)
		checksum ^= checksum_page(first_pgno + (uint32_t)i, pages + i * WAL_PAGE_SIZE);
	return checksum;
}

/* Copies the page if out is not NULL, else verifies it. */
static bool read_guarded(uint32_t pgno, const uint8_t *page, uint64_t hash, uint8_t *out)
{
	sigjmp_buf here;
	bool ok;

	if (sigsetjmp(here, 0) != 0)
		return false;
	way_back = &here;
	__asm__ volatile("" ::: "memory"); /* the page is read between the two assignments */
	ok = out != NULL ? memcpy(out, page, WAL_PAGE_SIZE) == out : checksum_page(pgno, page) == hash;
	__asm__ volatile("" ::: "memory");
	way_back = NULL;
	return ok;
}

bool checksum_verify(uint32_t pgno, const uint8_t *page, uint64_t hash)
{
	return read_guarded(pgno, page, hash, NULL);
}

bool checksum_copy(uint8_t *out, const uint8_t *page)
{
	return read_guarded(0, page, 0, out);
}

void checksum_on_bus_error(void)
{
	sigjmp_buf *to = way_back;
	sigset_t bus;

	if (to == NULL)
		return;
	way_back = NULL;
	sigemptyset(&bus);
	sigaddset(&bus, SIGBUS);
	pthread_sigmask(SIG_UNBLOCK, &bus, NULL); /* sigsetjmp() saved no mask, which would take a system call */
	siglongjmp(*to, 1);
}

const uint8_t *checksum_zero_page(void)
{
	return zero_page;
}

/* store_verify.h - the database checksum from scratch, of the bytes as they are; for tests and fuzz targets. */
#ifndef GRIZZLY_TESTS_UNIT_COMMON_STORE_STORE_VERIFY_H
#define GRIZZLY_TESTS_UNIT_COMMON_STORE_STORE_VERIFY_H

#include "common/store/store_internal.h"

/* Whether the pages at applied_lsn have the checksum of that record. Nothing may be applied meanwhile. */
static inline bool store_verifies(struct store *s)
{
	uint64_t checksum = 0;
	uint32_t pgno;

	pthread_mutex_lock(&s->checkpoint_lock);
	for (pgno = 1; pgno <= s->applied.db_size_pages; pgno++)
		checksum ^= checksum_page(pgno, store_page(s, pgno, s->applied.pos.lsn));
	pthread_mutex_unlock(&s->checkpoint_lock);
	return checksum == s->applied.db_checksum;
}

#endif

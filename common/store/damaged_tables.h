/* damaged_tables.h - finds the tables and indexes that have damaged pages, for the error of a backup. Any thread. */
#ifndef GRIZZLY_COMMON_STORE_DAMAGED_TABLES_H
#define GRIZZLY_COMMON_STORE_DAMAGED_TABLES_H

#include <stdatomic.h>

#include "common/store/store.h"

/* Sets DB_CORRUPT, with a message that names them as far as they can be found. It reads the whole database, unless
 * *cancelled becomes true. */
enum db_err damaged_tables_explain(struct store *s, const atomic_bool *cancelled, struct errmsg *em);

#endif

/* module.h - reads the module and the arguments of a CREATE VIRTUAL TABLE. Pure. */
#ifndef GRIZZLY_COMMON_SQL_MODULE_H
#define GRIZZLY_COMMON_SQL_MODULE_H

#include "common/sql/lexer.h"

/* A token that the text lacks is SQL_TOKEN_END. */
struct sql_module {
	struct sql_token name;
	struct sql_lexer arguments; /* for sql_take_item() */
	bool has_content_option;    /* so its rows are in another table, or nowhere */
	struct sql_token content;   /* that option's value */
};

struct sql_module sql_module_of(const char *create);
bool sql_module_is_full_text(const struct sql_module *m);

#endif

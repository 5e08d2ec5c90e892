/*
 * session.h - the state of a shell, and how it sends SQL and shows what came of it.
 *
 * input.h splits text into statements and commands; statements.h decides how each statement is sent; commands.h has the
 * commands. All of them report their errors.
 */
#ifndef GRIZZLY_SHELL_SESSION_SESSION_H
#define GRIZZLY_SHELL_SESSION_SESSION_H

#include "shell/client/stream.h"
#include "shell/session/display.h"

/* `grizzly NAME …` and `.NAME …`. run() gets NAME as argv[0], and the arguments without the options of the connection. */
struct subcommand {
	const char *name;
	enum shell_status (*run)(struct client *client, int argc, char **argv);
};

/* A script's statements from BEGIN on, collected to be sent as one request. */
struct batch {
	bool open;
	bool began_with_savepoint;
	bool failed;           /* the rest of the transaction is skipped */
	struct buf sql;        /* not sent yet */
	struct buf entries;    /* struct batch_entry of statements.c, one for each statement in sql */
	struct buf savepoints; /* their names, each behind a NUL, if began_with_savepoint */
};

/* Where a statement or command stands, for messages. */
struct place {
	const char *file; /* NULL: typed, or an argument */
	unsigned long line;
};

/* Zero-initialise it and set the first four fields. */
struct session {
	struct client *client;
	struct shell_stream stream;
	const struct subcommand *subcommands; /* ends with a NULL name */
	struct display display;
	bool keep_going, timer;
	bool at_prompt; /* the present input is typed */
	bool quit;
	unsigned script_depth;
	struct place place;
	struct batch batch;
	struct buf last_statement; /* that was typed */
	char *null_text, *table;   /* of display.style, when a command has set them */
};

struct submission {
	const char *sql;
	size_t len;
	size_t start; /* in sql, of the statement that stands at session.place */
	bool may_commit;
	const struct output_style *style; /* NULL: the session's */
	/* Results. */
	struct query_error error; /* QUERY_OK with a failure: that is reported already */
	bool has_ended_transaction;
};

/* Sends it and shows its results. The caller passes the status to session_explain(), after setting s->place. */
enum shell_status session_submit(struct session *s, struct submission *what);
/* Reports a failure, and of a write whether it took effect. Returns status. */
enum shell_status session_explain(struct session *s, const struct submission *what, enum shell_status status);
/* Reports a message with s->place. Returns status. */
enum shell_status session_report(const struct session *s, enum shell_status status, const char *fmt, ...)
    PRINTF_LIKE(3, 4);
/* Fails if a transaction was left open, which it rolls back, or the output cannot be closed. */
enum shell_status session_fini(struct session *s);

#endif

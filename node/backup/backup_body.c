/* backup_body.c - see backup_body.h. Each function that returns false has set the error. */
#include "node/backup/backup_body.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zlib.h>

#include "common/file/space.h"
#include "common/store/checksum.h"
#include "common/store/damaged_tables.h"
#include "common/store/integrity.h"
#include "node/backup/group_dump.h"
#include "node/env.h"

#define PIECE_BYTES (64u * WAL_PAGE_SIZE) /* handed to the stream at a time */

struct body {
	struct node_env *env;
	const struct backup_form *form;
	struct snapshot_source *source;
	struct http_stream *stream;
	struct query_error *error;
	z_stream z; /* if the form is packed */
};

static bool fail(struct body *b, const char *why)
{
	query_error_set(b->error, QUERY_INTERNAL, "%s", why);
	return false;
}

static bool fail_as_damaged(struct body *b)
{
	struct errmsg em = {0};

	damaged_tables_explain(b->env->own.store, http_stream_gone(b->stream), &em);
	return fail(b, em.text);
}

/* ---- sending */

/* Replaces the piece by what gzip makes of it. */
static void pack(struct body *b, struct buf *piece, int flush)
{
	struct buf packed = {.failed = piece->failed};

	b->z.next_in = piece->data;
	b->z.avail_in = (uInt)piece->len;
	b->z.avail_out = 0;
	while (b->z.avail_out == 0 && buf_reserve(&packed, PIECE_BYTES)) {
		b->z.next_out = packed.data + packed.len;
		b->z.avail_out = PIECE_BYTES;
		deflate(&b->z, flush); /* fails only for wrong arguments */
		packed.len += PIECE_BYTES - b->z.avail_out;
	}
	buf_fini(piece);
	*piece = packed;
}

/* Takes the content of piece. */
static bool send_piece(struct body *b, struct buf *piece, int flush)
{
	const uint64_t stall_ms = b->form->is_slow ? BACKUP_SLOW_MS : BACKUP_STALL_MS;
	enum db_err err;

	if (b->form->is_packed)
		pack(b, piece, flush);
	err = piece->failed ? DB_NOMEM : http_stream_write(b->stream, piece, stall_ms);
	buf_fini(piece);
	if (err == DB_CLOSED || err == DB_TIMEOUT)
		return fail(b, err == DB_CLOSED ? "the client has gone" : "the client reads nothing");
	return err == DB_OK || fail(b, db_err_text(err));
}

static bool send_more(void *arg, struct buf *piece)
{
	return send_piece(arg, piece, Z_NO_FLUSH);
}

/* ---- the pages */

static bool send_pages(struct body *b)
{
	const struct snapshot_header *header = snapshot_source_header(b->source);
	struct buf piece = {0};
	const bool has_damage = store_get_damage(b->env->own.store).pages > 0;
	uint64_t checksum = 0;

	/* Known damage must fail before the first byte, because a later error cannot reach the client. */
	for (uint32_t pgno = 1; has_damage && pgno <= header->db_size_pages; pgno++)
		if (snapshot_source_page(b->source, pgno) == NULL)
			return fail_as_damaged(b);
	for (uint32_t pgno = 1; pgno <= header->db_size_pages; pgno++) {
		const uint8_t *page = snapshot_source_page(b->source, pgno);
		bool is_last = pgno == header->db_size_pages;

		if (!buf_reserve(&piece, PIECE_BYTES - piece.len))
			return send_more(b, &piece); /* which fails */
		if (page != NULL) {
			buf_put(&piece, page, WAL_PAGE_SIZE);
			checksum ^= checksum_page(pgno, piece.data + piece.len - WAL_PAGE_SIZE);
		}
		/* The sum over all catches what no page's own checksum did: these may be missing. */
		if (page == NULL || (is_last && checksum != header->db_checksum)) {
			buf_fini(&piece);
			return fail_as_damaged(b);
		}
		if ((is_last || piece.len == PIECE_BYTES) && !send_more(b, &piece))
			return false;
	}
	return true;
}

/* ---- a compact file */

/* Takes db, which may be NULL after the error in em. */
static struct query_conn *take_connection(struct body *b, sqlite3 *db, struct errmsg *em)
{
	const struct query_conn_options options = {.extensions = b->env->extensions};
	struct query_conn *c = NULL;

	if (em->err != DB_OK)
		sqlite3_close(db);
	else if (query_conn_create(&c, db, &options, em) == DB_OK)
		return c;
	fail(b, em->text);
	return NULL;
}

static bool copy_into(struct body *b, struct query_conn *reader, const char *path)
{
	const struct query_dump dump = {.cancelled = http_stream_gone(b->stream), .sink.chunk_bytes = PIECE_BYTES};
	struct errmsg em = {0};
	struct query_conn *copy;
	sqlite3 *db = NULL;
	bool ok;

	if (sqlite3_open(path, &db) != SQLITE_OK ||
	    sqlite3_exec(db, "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF", NULL, NULL, NULL) != SQLITE_OK)
		errmsg_set(&em, DB_IO, "cannot open a scratch file: %s", sqlite3_errmsg(db));
	copy = take_connection(b, db, &em);
	ok = copy != NULL && group_dump(b->env->frontend, reader, dump, copy, b->error) == QUERY_OK;
	query_conn_free(copy);
	return ok;
}

static bool send_file(struct body *b, int fd)
{
	struct buf piece = {0};
	ssize_t got;

	do {
		got = buf_reserve(&piece, PIECE_BYTES) ? read(fd, piece.data, PIECE_BYTES) : 0;
		if (got < 0) {
			buf_fini(&piece);
			return fail(b, "the scratch file cannot be read");
		}
		piece.len = (size_t)got;
		if (!send_more(b, &piece))
			return false;
	} while (got > 0);
	return true;
}

static bool has_space(const struct body *b)
{
	uint64_t bytes = (uint64_t)snapshot_source_header(b->source)->db_size_pages * WAL_PAGE_SIZE;

	return space_reclaim(
	    &(struct space_request){.dir = b->env->options.id,
				    .bytes = bytes * b->form->partitions,
				    .reserve_bytes = b->env->config.store.low_space_bytes,
				    .shortfall_max = b->env->members * wal_size_bytes(store_wal(b->env->own.store))});
}

/* The file is made in the store's directory for scratch files, which a start empties. */
static bool send_compact(struct body *b, struct query_conn *reader)
{
	char path[128];
	bool ok;
	int fd;

	snprintf(path, sizeof(path), "%.64s/tmp/backup-XXXXXX", b->env->options.id);
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0) {
		query_error_set(b->error, QUERY_INTERNAL, "cannot create \"%s\": %s", path, strerror(errno));
		return false;
	}
	ok = has_space(b) ? copy_into(b, reader, path)
			  : fail(b, "this node's disk has no room for a second copy of the database");
	unlink(path);
	ok = ok && send_file(b, fd);
	close(fd);
	return ok;
}

/* ---- a script */

static bool send_script(struct body *b, struct query_conn *reader)
{
	const struct query_dump dump = {.tables = b->form->tables,
					.table_count = b->form->table_count,
					.keeps_rowids = b->form->keeps_rowids,
					.cancelled = http_stream_gone(b->stream),
					.sink = {.flush = send_more, .arg = b, .chunk_bytes = PIECE_BYTES}};
	struct query_error error;

	if (group_dump(b->env->frontend, reader, dump, NULL, &error) == QUERY_OK)
		return true;
	if (b->error->code == QUERY_OK) /* else send_more() has said why */
		*b->error = error;
	return false;
}

static bool send_contents(struct body *b)
{
	struct errmsg em = {0};
	struct query_conn *reader;
	sqlite3 *db = NULL;
	int damaged_pgno = 0;
	bool ok;

	if (store_open_reader(b->env->own.store, &db, &em) == DB_OK)
		store_check_always(db);
	reader = take_connection(b, db, &em);
	ok = reader != NULL && (b->form->kind == BACKUP_SCRIPT ? send_script(b, reader) : send_compact(b, reader));
	if (!ok && reader != NULL)
		sqlite3_file_control(db, "main", SQLITE_FCNTL_LAST_ERRNO, &damaged_pgno);
	query_conn_free(reader);
	return damaged_pgno > 0 ? fail_as_damaged(b) : ok;
}

enum query_code backup_body_send(struct node_env *env, const struct backup_form *form, struct snapshot_source *source,
				 struct http_stream *stream, struct query_error *error)
{
	struct body b = {.env = env, .form = form, .source = source, .stream = stream, .error = error};
	struct buf end = {0};
	bool ok;

	error->code = QUERY_OK;
	if (form->is_packed &&
	    deflateInit2(&b.z, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY) != Z_OK)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	ok = form->kind == BACKUP_PAGES ? send_pages(&b) : send_contents(&b);
	if (form->is_packed) {
		if (ok)
			send_piece(&b, &end, Z_FINISH);
		deflateEnd(&b.z);
	}
	return error->code;
}

/* partition_file.c - see partition_file.h. SQLite works on a mapping of the file, because it can open only names. */
#include "supervisor/backup/partition_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/sql/cursor.h"

#define GROWTH_BYTES (2 * CUT_RECORD_BYTES_MAX) /* room for longer addresses */

#define CATALOG_SQL                                                                                                    \
	"SELECT number, cluster_id, self, version, addresses != '', typeof(restored) = 'text' FROM _grizzly_group, "   \
	"_grizzly_partitions WHERE number BETWEEN 1 AND %d AND length(CAST(cluster_id AS BLOB)) = 16"
#define MARKS_SQL  "SELECT number, max(generation), lsn FROM _grizzly_marks WHERE number BETWEEN 1 AND %d GROUP BY 1"
#define BEYOND_SQL "SELECT 1 FROM _grizzly_marks WHERE number = %u AND (generation, lsn) > (%llu, %llu)"
/* The row is missing if its ADD PARTITION is still prepared here. That will keep these values. */
#define REWRITE_SQL                                                                                                    \
	"INSERT INTO _grizzly_partitions(addresses, cluster_id, number) VALUES (?1, ?2, ?3) "                          \
	"ON CONFLICT DO UPDATE SET addresses = ?1, cluster_id = ?2"
/* For partition/rebalance/rejoin.c. */
#define ALONE_SQL                                                                                                      \
	"UPDATE _grizzly_group SET restored = (SELECT json_object('cluster', lower(hex(cluster_id)), 'lsn', %llu) "    \
	"FROM _grizzly_partitions WHERE number = self) "                                                               \
	"WHERE typeof(restored) != 'text' AND (SELECT count(*) FROM _grizzly_partitions) > 1"

struct mapped {
	sqlite3 *db;
	void *bytes;
	size_t size;
};

static enum db_err fail(const struct mapped *m, struct errmsg *em)
{
	return errmsg_set(em, DB_CORRUPT, "cannot use the database's catalog of partitions: %s", sqlite3_errmsg(m->db));
}

/* The database may be changed only if growth is not 0. Call unmap() also after an error. */
static enum db_err map(struct mapped *m, int fd, size_t growth, struct errmsg *em)
{
	const off_t size = lseek(fd, 0, SEEK_END);

	*m = (struct mapped){.bytes = MAP_FAILED, .size = (size_t)size + growth};
	if (size >= 0 && (growth == 0 || (errno = posix_fallocate(fd, size, (off_t)growth)) == 0))
		m->bytes = mmap(NULL, m->size, growth > 0 ? PROT_READ | PROT_WRITE : PROT_READ, MAP_SHARED, fd, 0);
	if (m->bytes == MAP_FAILED)
		return errmsg_errno(em, errno, "cannot map the database");
	/* With writable_schema, SQLite skips the definitions that only a newer release understands. */
	if (sqlite3_open(":memory:", &m->db) != SQLITE_OK ||
	    sqlite3_deserialize(m->db, "main", m->bytes, size, (sqlite3_int64)m->size,
				growth > 0 ? 0 : SQLITE_DESERIALIZE_READONLY) != SQLITE_OK ||
	    sqlite3_exec(m->db, "PRAGMA writable_schema = ON", NULL, NULL, NULL) != SQLITE_OK)
		return fail(m, em);
	return DB_OK;
}

static void unmap(struct mapped *m)
{
	sqlite3_close(m->db);
	if (m->bytes != MAP_FAILED)
		munmap(m->bytes, m->size);
}

static enum db_err read_catalog(struct partition_file *out, const struct mapped *m, struct errmsg *em)
{
	struct sql_cursor q = {0};

	if (sql_query_int(m->db, &q.rc, "SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_group'"))
		q = sql_open(m->db, CATALOG_SQL, PARTITIONS_MAX);
	while (sql_next(&q) && sql_check(&q, sqlite3_column_blob(q.stmt, 1) != NULL ? SQLITE_OK : SQLITE_NOMEM)) {
		partition_set_add(&out->members, (unsigned)sql_int(&q, 0));
		memcpy(out->ids[sql_int(&q, 0)], sqlite3_column_blob(q.stmt, 1), sizeof(out->ids[0]));
		out->self = (unsigned)sql_int(&q, 2);
		out->version = (uint64_t)sql_int(&q, 3);
		out->has_others |= sql_int(&q, 0) != out->self;
		out->has_addresses |= sql_int(&q, 4);
		out->is_alone = sql_int(&q, 5);
	}
	q = (struct sql_cursor){.rc = sql_close(&q)};
	if (sql_query_int(m->db, &q.rc, "SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_marks'")) {
		q = sql_open(m->db, MARKS_SQL, PARTITIONS_MAX);
		out->generation = (uint64_t)sql_query_int(m->db, &q.rc, "SELECT max(generation) FROM _grizzly_starts");
	}
	while (sql_next(&q))
		out->marks[sql_int(&q, 0)] = (struct mark){(uint64_t)sql_int(&q, 1), (uint64_t)sql_int(&q, 2)};
	return sql_close(&q) == SQLITE_OK ? DB_OK : fail(m, em);
}

enum db_err partition_file_read(struct partition_file *out, int fd, struct errmsg *em)
{
	struct mapped m;
	enum db_err err;

	*out = (struct partition_file){0};
	if (lseek(fd, 0, SEEK_END) == 0)
		return DB_OK;
	err = map(&m, fd, 0, em);
	if (err == DB_OK)
		err = read_catalog(out, &m, em);
	unmap(&m);
	return err;
}

/* One connection serves all records, because parsing the schema costs much more than undoing one. */
enum db_err partition_file_undo(struct replay_state *s, unsigned partition, struct mark end, uint64_t *time_us,
				struct errmsg *em)
{
	struct sql_cursor q = {0};
	struct mapped m;
	enum db_err err = map(&m, s->fd, 0, em);

	if (err == DB_OK)
		q = sql_open(m.db, BEYOND_SQL, partition, (unsigned long long)end.generation,
			     (unsigned long long)end.lsn);
	while (err == DB_OK && (size_t)s->db_size_pages * WAL_PAGE_SIZE <= m.size && sql_next(&q)) {
		sqlite3_reset(q.stmt);
		sqlite3_db_release_memory(m.db); /* empties its page cache */
		*time_us = s->time_us;
		err = archive_replay_undo(s, em);
	}
	sql_close(&q); /* The table may be gone. The caller's next partition_file_read() reports other errors. */
	unmap(&m);
	return err == DB_NOTFOUND ? DB_OK : err;
}

void partition_file_warn(int fd, const char *advice)
{
	struct partition_file file;

	if (partition_file_read(&file, fd, NULL) == DB_OK && file.has_others)
		fprintf(stderr, "grizzly-supervisor: this database is only partition %u of a group; %s\n", file.self,
			advice);
}

static bool rewrite_rows(sqlite3 *db, const struct cut_record *layout)
{
	if ((layout->count == 1 && sql_exec(db, ALONE_SQL, (unsigned long long)layout->parts[0].lsn) != SQLITE_OK) ||
	    sql_exec(db, "UPDATE _grizzly_partitions SET addresses = %Q", layout->parts[0].addresses) != SQLITE_OK)
		return false;
	for (const struct cut_part *p = layout->parts; p < layout->parts + layout->count; p++) {
		struct sql_cursor q = sql_open(db, "%s", REWRITE_SQL);

		sql_bind_text(&q, p->addresses);
		sql_bind_blob(&q, p->cluster_id, sizeof(p->cluster_id));
		sql_bind_int(&q, p->number);
		if (sql_run(&q) != SQLITE_OK)
			return false;
	}
	/* The generations stay, so the group treats a partition that is restored again as an old disk. */
	return layout->count == 1 || sql_exec(db, "%s", MARKS_TABLES_SQL "DELETE FROM _grizzly_marks") == SQLITE_OK;
}

enum db_err partition_file_rewrite(int fd, const struct cut_record *layout, struct errmsg *em)
{
	sqlite3_int64 size = 0;
	struct mapped m;
	enum db_err err = map(&m, fd, GROWTH_BYTES, em);

	if (err == DB_OK &&
	    (!rewrite_rows(m.db, layout) || sqlite3_serialize(m.db, "main", &size, SQLITE_SERIALIZE_NOCOPY) == NULL))
		err = fail(&m, em);
	unmap(&m);
	if (err == DB_OK && ftruncate(fd, size) != 0)
		err = errmsg_errno(em, errno, "cannot truncate the copy of the database");
	return err;
}

/*
 * backup_file.h - a backup on disk: an ordinary SQLite file, and FILE.json beside it, which describes it.
 *
 * FILE is written as FILE.partial, checked (length and database checksum) and synced. Then FILE.json is put in place,
 * then FILE, so a whole FILE always has its FILE.json. FILE.json has the database checksum, so that of another FILE is
 * noticed. FILE holds nothing but the database.
 *
 * FILE.json: {"format": 1, "cluster": 32 hex digits, "node", "lsn", "term", "time": RFC 3339, "time_us",
 * "record_checksum", "db_checksum": 16 hex digits each, "size_bytes"}. Used by the backup and restore commands; one
 * thread.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_BACKUP_FILE_H
#define GRIZZLY_COMMON_ARCHIVE_BACKUP_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/json/json.h"
#include "common/wal/record.h"

#define BACKUP_FORMAT   1 /* of FILE.json; bump when a field changes meaning */
#define BACKUP_NODE_MAX 16

struct backup_info {
	uint8_t cluster_id[16];
	char node[BACKUP_NODE_MAX];
	struct wal_pos pos; /* the last record that is in it */
	uint64_t time_us;   /* wall clock in that record; 0: not known */
	uint64_t record_checksum;
	uint64_t db_checksum;
	uint64_t size_bytes;
};

/* Reads path.json. DB_NOTFOUND: there is none. DB_INVALID, DB_CORRUPT: it is not one, or of a later format. */
enum db_err backup_info_load(struct backup_info *info, const char *path, struct errmsg *em);
/* The same for a parsed document. path is for the message. */
enum db_err backup_info_decode(struct backup_info *info, const struct json *json, const char *path, struct errmsg *em);
struct json *backup_info_to_json(const struct backup_info *info); /* for json_free() */

struct backup_writer;

/* DB_EXISTS: path or its journal is there and force is not given. DB_BUSY: another process writes it. */
enum db_err backup_writer_create(struct backup_writer **out, const char *path, bool force, struct errmsg *em);
/* Writes the next bytes of the database. DB_FULL, DB_IO: the writer cannot be used any more. */
enum db_err backup_writer_put(struct backup_writer *w, const void *bytes, size_t len, struct errmsg *em);
uint64_t backup_writer_size(const struct backup_writer *w); /* bytes so far */
/* Begins anew, with another source. */
enum db_err backup_writer_restart(struct backup_writer *w, struct errmsg *em);
/* Compares the file with info, and makes it and its description durable under their temporary names. An earlier backup
 * stays as it is. DB_CORRUPT: it is not what info describes. */
enum db_err backup_writer_prepare(struct backup_writer *w, const struct backup_info *info, struct errmsg *em);
/* Puts both in place, durably, without writing further data. */
enum db_err backup_writer_finish(struct backup_writer *w, struct errmsg *em);
void backup_writer_free(struct backup_writer *w); /* also after an error; NULL is fine; removes an unfinished file */

#endif

/* group_restore.c - see group_restore.h. */
#include "supervisor/backup/group_restore.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/config/config_hosts.h"
#include "common/config/config_key.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "supervisor/backup/partition_file.h"
#include "supervisor/datadir/datadir.h"

#define PORT_STEP        10 /* between the endpoints of the partitions in one data directory */
#define SIDE_BY_SIDE_MAX 10 /* partitions, and nodes of each with its endpoint: the next ports are 100 higher */

/* ---- the cut */

enum db_err group_restore_find_files(struct group_restore *g, const char *path, struct errmsg *em)
{
	char name[PATH_MAX];
	struct buf text = {0};
	struct stat st;
	enum db_err err;

	if (stat(path, &st) != 0 || !S_ISDIR(st.st_mode))
		return DB_OK;
	snprintf(g->root, sizeof(g->root), "%s", path);
	snprintf(name, sizeof(name), "%.*s/" GROUP_RECORD_NAME, PATH_MAX - 32, path);
	err = textfile_read(&text, AT_FDCWD, name, CUT_RECORD_BYTES_MAX, em);
	if (err == DB_NOTFOUND)
		err = errmsg_set(em, DB_INVALID,
				 "\"%s\" is a directory, but not a complete backup of a group of partitions: it has "
				 "no " GROUP_RECORD_NAME ", which backup --all-partitions writes last",
				 path);
	if (err == DB_OK)
		err = cut_record_parse(&g->cut, &text, name, em);
	buf_fini(&text);
	return err;
}

/* ---- the layout */

/* Takes addresses, which is NULL if memory was short. */
static enum db_err add_part(struct group_restore *g, char *addresses, XXH128_hash_t seed, struct errmsg *em)
{
	const unsigned number = g->cut.parts[g->layout.count].number;
	const XXH128_hash_t id = XXH3_128bits_withSeed(&(uint8_t){(uint8_t)number}, 1, seed.low64);
	struct cut_part *part = &g->layout.parts[g->layout.count++];

	*part = (struct cut_part){.number = number, .addresses = addresses};
	store_u64le(part->cluster_id, id.low64);
	store_u64le(part->cluster_id + 8, id.high64 ^ seed.high64);
	return addresses != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
}

static void name_endpoint(char out[CONFIG_ADDRESS_MAX], const struct cluster_config *config, unsigned port_offset)
{
	config_host_address(config->name[0] != '\0' ? config->name : config_local_host(config),
			    config->http_port + port_offset, out);
}

enum db_err group_restore_place_here(struct group_restore *g, const struct cluster_config *first, struct errmsg *em)
{
	const XXH128_hash_t seed = XXH3_128bits(first->cluster_id, sizeof(first->cluster_id));
	char address[CONFIG_ADDRESS_MAX];
	enum db_err err = DB_OK;

	if (g->cut.parts[g->cut.count - 1].number > SIDE_BY_SIDE_MAX || config_node_count(first) >= SIDE_BY_SIDE_MAX)
		return errmsg_set(em, DB_INVALID,
				  "one data directory has ports only for partitions 1 to 10, with 8 replicas each; "
				  "restore each partition with --partitions-at and --partition");
	for (unsigned i = 0; i < g->cut.count && err == DB_OK; i++) {
		name_endpoint(address, first, PORT_STEP * (g->cut.parts[i].number - 1));
		err = add_part(g, strdup(address), seed, em);
	}
	memcpy(g->layout.parts[0].cluster_id, first->cluster_id, sizeof(first->cluster_id));
	return err;
}

enum db_err group_restore_copy_settings(const struct cut_part *part, unsigned first_port, struct errmsg *em)
{
	const unsigned offset = PORT_STEP * (part->number - 1);
	struct cluster_config config;
	enum db_err err;

	config_init(&config);
	err = config_read_file(&config, "../" DATADIR_CONFIG, CONFIG_FROM_FILE, em);
	memcpy(config.cluster_id, part->cluster_id, sizeof(config.cluster_id));
	config.http_port = first_port + offset;
	config.http_read_port += config.http_read_port != 0 ? offset : 0;
	if (err == DB_OK)
		err = textfile_write_json(DATADIR_CONFIG, config_changed(&config),
					  &(struct textfile_options){.indented = true}, em);
	return err == DB_OK ? dirs_copy_file("..", ".", DATADIR_TOKEN, em) : err;
}

/* Returns false unless each address of the list is valid, and differs from those after it. */
static bool are_distinct_addresses(const char *list)
{
	char address[CONFIG_ADDRESS_MAX];

	for (size_t len, other_len;; list += len + 1) {
		len = strcspn(list, ",+");
		snprintf(address, sizeof(address), "%.*s", (int)len, list);
		if (len >= sizeof(address) || strchr(address, '*') != NULL || !config_is_address(address))
			return false;
		if (list[len] == '\0')
			return true;
		for (const char *other = list + len; *other++ != '\0'; other += other_len)
			if ((other_len = strcspn(other, ",+")) == len && strncasecmp(other, list, len) == 0)
				return false;
	}
}

enum db_err group_restore_place_at(struct group_restore *g, const char *list, struct errmsg *em)
{
	const XXH128_hash_t seed = XXH3_128bits_withSeed(list, strlen(list), g->cut.id.random ^ g->cut.id.time_us);
	enum db_err err = DB_OK;
	unsigned count = 1;

	for (const char *c = list; *c != '\0'; c++)
		count += *c == ',';
	if (count != g->cut.count || !are_distinct_addresses(list))
		return errmsg_set(em, DB_INVALID,
				  "--partitions-at needs a different HOST:PORT for each of the backup's %u partitions, "
				  "with commas between partitions, and + between the hosts of one partition",
				  g->cut.count);
	for (size_t len; g->layout.count < count && err == DB_OK; list += len + 1) {
		char *addresses = strndup(list, len = strcspn(list, ","));

		for (size_t i = 0; addresses != NULL && i < len; i++)
			addresses[i] = addresses[i] == '+' ? ',' : addresses[i];
		err = add_part(g, addresses, seed, em);
	}
	return err;
}

/* ---- the databases */

static enum db_err rewrite(struct restore_source *s, const struct cut_record *layout, struct errmsg *em)
{
	enum db_err err = restore_source_make_writable(s, em);

	if (err == DB_OK)
		err = partition_file_rewrite(s->fd, layout, em);
	return err == DB_OK ? restore_source_measure(s, em) : err;
}

enum db_err group_restore_adopt(const struct group_restore *g, unsigned index, struct restore_source *s,
				struct errmsg *em)
{
	const struct cut_part *part = &g->cut.parts[index];
	struct partition_file file;
	enum db_err err = partition_file_read(&file, s->fd, em);

	if (err != DB_OK)
		return err;
	if (s->info.pos.lsn != part->lsn || file.self != part->number ||
	    (s->origin.lsn == 0 && (memcmp(s->info.cluster_id, part->cluster_id, sizeof(part->cluster_id)) != 0 ||
				    file.version != g->cut.version)))
		return errmsg_set(em, DB_CORRUPT,
				  "\"%s\" is not the database that the group's backup has recorded: it is from another "
				  "backup, or its description is missing",
				  s->path);
	return rewrite(s, &g->layout, em);
}

enum db_err group_restore_adopt_whole(struct restore_source *s, const struct cluster_config *config, unsigned *number,
				      struct errmsg *em)
{
	char address[CONFIG_ADDRESS_MAX];
	struct cut_record layout = {.count = 1, .parts[0].addresses = address};
	struct partition_file file;
	enum db_err err = partition_file_read(&file, s->fd, em);

	if (err != DB_OK || (!file.has_others && !file.has_addresses))
		return err;
	if (file.has_others && number == NULL)
		return errmsg_set(em, DB_INVALID,
				  "this archive is only partition %u of a group, so it lacks rows. Restore the whole "
				  "group with `restore --from` the URL of partition 1, without --to-lsn, or only "
				  "this partition with `restore --partition`",
				  file.self);
	partition_file_warn(s->fd,
			    "the new cluster serves only that partition's keys, and the group rejects it until you run "
			    "ALTER PARTITION with its ADDRESS in another partition");
	if (file.has_others)
		*number = file.self;
	if (file.has_others && s->is_backup) { /* In a bucket it replaces the lost cluster, wherever that has ended. */
		s->origin = (struct catalog_origin){.lsn = INT64_MAX, s->info.pos.lsn, clock_wall_us()};
		memcpy(s->origin.cluster_id, s->info.cluster_id, sizeof(s->info.cluster_id));
	}
	layout.parts[0].lsn = s->info.pos.lsn;
	layout.parts[0].number = file.self;
	name_endpoint(address, config, 0);
	memcpy(layout.parts[0].cluster_id, config->cluster_id, sizeof(config->cluster_id));
	return rewrite(s, &layout, em);
}

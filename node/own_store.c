/* own_store.c - see own_store.h. */
#include "node/own_store.h"

#include <stdio.h>
#include <string.h>

#include "common/base/log.h"
#include "common/file/dirs.h"
#include "node/health/disk_watch.h"
#include "node/env.h"
#include "node/peer_copies.h"
#include "node/health/readable.h"

static enum db_err open_at(struct own_store *o, const char *dir, struct store **out, struct errmsg *em)
{
	const struct cluster_config *config = &o->env->config;
	struct store_options options = {.dir = dir,
					.repair = peer_copies_io(o->env->copies),
					.known_lsn = dir == o->env->options.id ? o->env->options.floor.lsn : 0,
					.segment_size_bytes = config->store.segment_size_bytes,
					.checkpoint_bytes = config->store.checkpoint_bytes,
					.transaction_bytes_max = config->store.transaction_bytes_max,
					.low_space_bytes = config->store.low_space_bytes,
					.pulse = disk_watch_pulse(o->env->disk),
					.timings = &o->env->timings};
	enum db_err err;

	memcpy(options.cluster_id, config->cluster_id, sizeof(options.cluster_id));
	err = store_open(out, &options, em);
	if (err == DB_OK)
		err = store_set_cluster_id(*out, config->cluster_id, em);
	return err == DB_OK ? DB_OK : errmsg_context(em, "cannot open %s", dir);
}

/* A node cannot start without connections, and these need the pages of the schema. Errors that do not come from damage
 * are left to the start, which meets them again. */
static enum db_err check_schema_pages(struct store *store, struct errmsg *em)
{
	struct store_damage damage;
	struct errmsg why = {0};
	sqlite3 *db = NULL;
	enum db_err err = store_open_reader(store, &db, &why);

	sqlite3_close(db);
	damage = store_get_damage(store);
	if (err != DB_CORRUPT || (damage.pages == 0 && store_is_verifiable(store)))
		return DB_OK;
	return errmsg_set(em, DB_CORRUPT, "%s: %s", damage.pages > 0 ? damage.text : "main.db is damaged", why.text);
}

/* Opens the node's files as o->kept. DB_CORRUPT also if a page is damaged, and no other node shows which. */
static enum db_err try_open(struct own_store *o, struct errmsg *em)
{
	enum db_err err = o->kept != NULL ? DB_OK : open_at(o, o->env->options.id, &o->kept, em);
	struct store_damage damage;

	peer_copies_serve(o->env->copies, o->kept);
	if (err != DB_OK)
		return err;
	damage = store_get_damage(o->kept);
	if (damage.sums == STORE_SUMS_WRONG && store_tend_sums(o->kept) == STORE_SUMS_WRONG)
		return errmsg_set(em, DB_CORRUPT, "%s", damage.text);
	return check_schema_pages(o->kept, em);
}

/* The node starts even without the mark, because elections must work on a full disk. */
static void mark_commits(struct own_store *o)
{
	struct errmsg em = {0};

	if (store_mark_commits(o->store, &em) != DB_OK)
		log_warn("only the supervisor records the committed position: %s", em.text);
	if (store_lacks_commits(o->store))
		log_warn("%s/wal lacks committed records, so this node serves no reads until it has caught up",
			 o->env->options.id);
}

static enum db_err open_own(struct own_store *o, struct errmsg *em)
{
	enum db_err err = try_open(o, em);

	if (err == DB_OK) {
		o->store = o->kept;
		o->kept = NULL;
		mark_commits(o);
	}
	return err;
}

bool own_store_retry(struct own_store *o)
{
	struct errmsg em = {0};
	uint32_t pgno = 0;

	while (o->kept != NULL && store_repair_next(o->kept, &pgno))
		;
	return o->may_recover && try_open(o, &em) == DB_OK;
}

bool own_store_stands_in(const struct own_store *o)
{
	return o->why_kept[0] != '\0';
}

void own_store_close(struct own_store *o)
{
	store_close(o->store);
	store_close(o->kept);
}

enum db_err own_store_set_standing(struct own_store *o, enum standing standing, struct errmsg *em)
{
	enum db_err err = o->standing == standing ? DB_OK : standing_write(o->env->options.id, standing, em);

	if (err == DB_OK)
		o->standing = standing;
	return err;
}

/* A process before this one ended because a page of its files could not be read, or opening them just failed: are they
 * really unreadable? True: the store is to be rebuilt. Without others to rebuild it from it is used as it is. */
static bool is_unreadable(struct own_store *o)
{
	struct errmsg em = {0};
	enum db_err err = readable_check(o->env->options.id, &em);

	if (err == DB_IO) {
		log_error("%s", em.text);
		return true;
	}
	log_info("%s: %s", o->env->options.id, err == DB_OK ? "every byte of it can be read" : em.text);
	return false;
}

/* DB_CORRUPT: the files cannot be used. */
static enum db_err open_usable(struct own_store *o, bool unreadable, struct errmsg *em)
{
	const char *id = o->env->options.id;
	enum standing_store there = standing_look(id);
	enum db_err err = DB_OK;

	if (unreadable)
		return errmsg_set(em, DB_CORRUPT, "%s cannot be read", id);
	if (there == STANDING_STORE_NO_META)
		return errmsg_set(em, DB_CORRUPT, "%s/store.meta is gone", id);
	if (there == STANDING_STORE_THERE && o->standing == STANDING_WRONG)
		return errmsg_set(em, DB_CORRUPT, "%s differs from the master's database", id);
	if (there == STANDING_STORE_NONE && o->standing != STANDING_NEW) {
		log_error("%s is empty, though this node had a database: it is rebuilt from the master's", id);
		err = own_store_set_standing(o, STANDING_REBUILD, em);
	}
	if (err == DB_OK)
		err = open_own(o, em);
	o->may_recover = err == DB_CORRUPT;
	return err == DB_IO && is_unreadable(o) ? DB_CORRUPT : err;
}

static enum db_err open_replicated_store(struct own_store *o, bool unreadable, struct errmsg *em)
{
	enum db_err err = standing_read(o->env->options.id, &o->standing, em);
	char blank[64];

	snprintf(blank, sizeof(blank), "%.32s.blank", o->env->options.id);
	if (err == DB_OK)
		err = open_usable(o, unreadable, em);
	if (err == DB_OK && o->standing == STANDING_NEW)
		err = own_store_set_standing(o, STANDING_WHOLE, em);
	if (err != DB_OK && err != DB_CORRUPT)
		return err;
	if (err == DB_CORRUPT) {
		log_error("%s: the files stay until they are repaired, or rebuilt from the master's", em->text);
		snprintf(o->why_kept, sizeof(o->why_kept), "%s", em->text);
		peer_copies_serve(o->env->copies, o->kept);
	}
	err = dirs_remove(blank, em);
	return err == DB_OK && own_store_stands_in(o) ? open_at(o, blank, &o->store, em) : err;
}

/* Replicas can be added while this process runs. Without the file, the next one would vote with an emptied directory.
 * A full disk must not keep the only node from starting. */
static enum db_err open_only_store(struct own_store *o, struct errmsg *em)
{
	enum db_err err = open_own(o, em);
	struct errmsg why = {0};
	enum standing stored;

	if (err == DB_OK && standing_read(o->env->options.id, &stored, &why) == DB_OK && stored == STANDING_NEW)
		own_store_set_standing(o, STANDING_WHOLE, &why);
	if (why.err != DB_OK)
		log_warn("restart this node before you add replicas: %s", why.text);
	return err;
}

enum db_err own_store_open(struct own_store *o, struct node_env *env, struct errmsg *em)
{
	enum db_err err = standing_finish_exchange(env->options.id, em);
	char why[ERRMSG_TEXT_MAX];
	bool unreadable;

	o->env = env;
	if (err != DB_OK)
		return err;
	o->doubted = readable_is_doubted(env->options.id, why);
	if (o->doubted)
		log_warn("reads all of %s, because the previous process ended so: %s", env->options.id, why);
	unreadable = o->doubted && is_unreadable(o);
	err = env->members <= 1 ? open_only_store(o, em) : open_replicated_store(o, unreadable, em);
	if (err == DB_CORRUPT && env->members <= 1)
		return errmsg_context(em, "no other node can repair it, so restore a backup, or for a damaged log run "
					  "recover --accept-loss");
	return err == DB_OK && o->doubted && !unreadable ? readable_settle(env->options.id, em) : err;
}

enum db_err own_store_replace(struct own_store *o, struct snapshot_target *snapshot, uint64_t last_lsn,
			      struct errmsg *em)
{
	const bool set_aside = own_store_stands_in(o), keep = o->standing != STANDING_REBUILD;
	enum standing after =
	    standing_after_snapshot(o->standing, set_aside ? UINT64_MAX : last_lsn, snapshot_target_lsn(snapshot));
	enum db_err err = DB_OK;

	if (o->standing != STANDING_WRONG) /* a wrong store is called so until it is gone */
		err = own_store_set_standing(o, after, em);
	if (err == DB_OK && set_aside && keep) /* a store that was being rebuilt is not worth keeping */
		err = standing_set_aside(o->env->options.id, em);
	if (err == DB_OK)
		err = readable_settle(o->env->options.id, em);
	if (err == DB_OK)
		err = snapshot_target_keep(snapshot, "term", em);
	if (err == DB_OK)
		err = snapshot_target_finish(snapshot, em);
	if (err == DB_OK)
		err = own_store_set_standing(o, after, em);
	if (err == DB_OK)
		log_info("ends, to be started again with the snapshot");
	return err;
}

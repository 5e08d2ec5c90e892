/* bucket_probe.c - see bucket_probe.h. */
#include "supervisor/setup/bucket_probe.h"

#include <sys/param.h>

#include "common/archive/target.h"
#include "common/base/clock.h"

#define INTERVAL_MS  86400000u
#define RETRY_MS     1000u /* is added to the pause with each failure */
#define RETRY_MAX_MS 30000u
#define TIMEOUT_MS   5000u

static bool is_cancelled(void *arg)
{
	const struct bucket_probe *p = arg;

	return atomic_load(p->stopping) || clock_mono_ms() > p->deadline_ms;
}

static enum db_err list_one(struct bucket_probe *p, const struct cluster_config *config, struct errmsg *em)
{
	struct bucket_options options = archive_bucket_options(config);
	struct bucket_listing listing = {0};
	struct bucket *bucket = NULL;
	enum db_err err;

	options.attempts = 3;
	options.cancelled = is_cancelled;
	options.arg = p;
	p->deadline_ms = clock_mono_ms() + TIMEOUT_MS;
	err = bucket_open(&bucket, &options, em);
	if (err == DB_OK)
		err = bucket_list(bucket, &(struct bucket_query){.folders = true, .limit = 1}, &listing, em);
	bucket_listing_fini(&listing);
	bucket_close(bucket);
	return err == DB_CLOSED ? errmsg_set(em, DB_TIMEOUT, "the store does not respond") : err;
}

bool bucket_probe_tick(struct bucket_probe *p, const struct setup_running *running)
{
	const struct cluster_config *c = &running->config;
	const bool repeats = running->hosts_key[0] != '\0' || p->failures > 0;
	bool has_changed;
	int64_t stamp;

	if (c->archive.url[0] == '\0')
		return false;
	stamp = setup_file_stamp(c->archive.credentials_file) ^ setup_file_stamp(c->archive.ca_file);
	has_changed = p->has_stamp && stamp != p->stamp;
	p->has_stamp = true;
	p->stamp = stamp;
	if (!has_changed && !(repeats && clock_mono_ms() >= p->due_ms))
		return false;
	p->failures = list_one(p, c, &p->result) == DB_OK ? 0 : p->failures + 1;
	p->due_ms = clock_mono_ms() + (p->failures == 0 ? INTERVAL_MS : MIN(p->failures * RETRY_MS, RETRY_MAX_MS));
	return true;
}

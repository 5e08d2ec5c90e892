/* config_watch.c - see config_watch.h. */
#include "supervisor/datadir/config_watch.h"

#include <fcntl.h>
#include <string.h>

#include "common/auth/tls_members.h"
#include "common/base/log.h"
#include "common/config/config_overrides.h"
#include "common/config/config_show.h"
#include "common/file/textfile.h"
#include "supervisor/datadir/datadir.h"

/* Replaces *known by the present contents of the files, and returns whether they differ. */
static bool reread(struct buf *known, const char *const *paths, size_t count)
{
	struct buf now = {0}, file = {0};
	bool differs;

	for (size_t i = 0; i < count; i++) {
		buf_clear(&file);
		/* The error is part of the contents. Whoever loads the file reports it. */
		buf_put_u8(&now, paths[i][0] != '\0' &&
				     textfile_read(&file, AT_FDCWD, paths[i], CONFIG_FILE_BYTES_MAX, NULL) == DB_OK);
		buf_put(&now, file.data, file.len);
	}
	differs = now.len != known->len || (now.len > 0 && memcmp(now.data, known->data, now.len) != 0);
	buf_fini(&file);
	buf_fini(known);
	*known = now;
	return differs;
}

static bool reread_settings(struct config_watch *w)
{
	return reread(&w->settings, (const char *[]){w->config->settings_path}, 1);
}

static bool reread_tls(struct config_watch *w)
{
	const struct cluster_config *c = w->config;

	return reread(&w->tls,
		      (const char *[]){c->tls.cert_file, c->tls.key_file, c->tls.ca_file, c->tls.client_ca_file}, 4);
}

static void on_second(void *arg)
{
	struct config_watch *w = arg;
	bool new_settings = reread_settings(w), changed_tls = reread_tls(w), new_tls = false;
	struct errmsg em = {0};

	if (changed_tls || w->tls_pending) {
		new_tls = tls_check(w->config, &em) == DB_OK;
		w->tls_pending = !new_tls;
	}
	if (changed_tls && !new_tls)
		log_warn("the old certificate stays in use: %s", em.text);
	if (new_settings || new_tls)
		w->changed(w->arg, new_tls);
}

/* Whether the file of --settings still gives the settings that the start has loaded, perhaps seconds ago. */
static bool is_current(const struct cluster_config *config)
{
	struct cluster_config fresh;

	config_init(&fresh);
	return config_load_overridden(&fresh, DATADIR_CONFIG, config->settings_path, NULL) == DB_OK &&
	       config_equal(config, &fresh);
}

enum db_err config_watch_start(struct config_watch *w, struct event_base *base, const struct cluster_config *config,
			       config_watch_fn changed, void *arg, struct errmsg *em)
{
	*w = (struct config_watch){.config = config, .changed = changed, .arg = arg};
	reread_tls(w);
	reread_settings(w);
	if (config->settings_path[0] != '\0' && !is_current(config))
		buf_clear(&w->settings);
	loop_event_init(&w->timer, base, -1, EV_PERSIST, on_second, w);
	return loop_event_add(&w->timer, 1000, em);
}

void config_watch_fini(struct config_watch *w)
{
	loop_event_cancel(&w->timer);
	buf_fini(&w->settings);
	buf_fini(&w->tls);
}

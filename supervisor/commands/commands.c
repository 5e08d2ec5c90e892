/*
 * commands.c - status, switchover, the members, reload: requests over the supervisor's control socket, and what to do
 * without one; events, which needs none.
 */
#include "supervisor/commands/commands.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/api/problems.h"
#include "common/file/audit.h"
#include "common/base/buf.h"
#include "common/config/address_book.h"
#include "common/config/bind.h"
#include "common/base/clock.h"
#include "common/json/json.h"
#include "common/file/owner.h"
#include "common/query/extensions.h"
#include "common/wire/link.h"
#include "supervisor/commands/status_partitions.h"
#include "supervisor/commands/status_text.h"
#include "supervisor/process/procfs.h"

#define CALL_TIMEOUT_MS       5000u
#define SWITCHOVER_POLL_MS    10
#define SWITCHOVER_TIMEOUT_MS 60000u
#define WATCH_SECONDS         1

/* Says why nobody could be asked. */
enum exit_code command_unreachable(const char *data_dir, enum db_err err, const struct errmsg *em)
{
	pid_t holder = datadir_lock_holder();
	char word[PATH_MAX];

	shell_word(word, sizeof(word), data_dir);
	if (err == DB_TIMEOUT || (err == DB_UNAVAILABLE && holder > 0))
		fprintf(stderr,
			"grizzly-supervisor: the supervisor of data directory \"%s\" (pid %d) does not answer: %s\n"
			"the nodes run without it; kill -9 %d and run it again, or stop everything: grizzly-supervisor "
			"stop --data-dir %s\n",
			data_dir, (int)holder, em->text, (int)holder, word);
	else
		fprintf(stderr,
			"grizzly-supervisor: no supervisor runs for data directory \"%s\" (%s)\n"
			"start it with: grizzly-supervisor run --data-dir %s --daemon\n",
			data_dir, em->text, word);
	return EXIT_UNREACHABLE;
}

/* The request with the user who asks, for log/audit.jsonl; the caller frees it. NULL: out of memory. */
static char *signed_request(const char *request)
{
	struct json *json = json_parse(request, strlen(request), NULL);
	char by[AUDIT_BY_MAX];

	audit_user(by, sizeof(by));
	json_add_string(json, "by", by);
	return json_to_text(json);
}

/* Sends one request; *answer is the text of the reply, in memory owned by reply. */
enum db_err command_ask(const char *request, struct buf *reply, struct wire_text *answer, struct errmsg *em)
{
	char url[LINK_URL_MAX];
	char *text = signed_request(request);
	enum db_err err = link_ipc_url(url, DATADIR_CONTROL, em);

	if (err == DB_OK)
		err = link_cli_call(url, "command", text != NULL ? text : request, CALL_TIMEOUT_MS, reply, answer, em);
	free(text);
	return err;
}

enum db_err command_check_extensions(const struct cluster_config *config, struct errmsg *em)
{
	struct extensions *extensions = NULL;
	enum db_err err = config->sql.extensions.count > 0 ? owner_become(DATADIR_ROSTER, em) : DB_OK;

	if (err == DB_OK)
		err = extensions_open(&extensions, &config->sql.extensions, em);
	extensions_free(extensions);
	return err;
}

enum exit_code command_report(enum db_err err, const struct errmsg *em)
{
	if (err == DB_OK)
		return EXIT_OK;
	fprintf(stderr, "grizzly-supervisor: %s\n", em->text);
	return err == DB_INVALID ? EXIT_USAGE : EXIT_FAILED;
}

enum exit_code command_enter(const char *data_dir)
{
	struct errmsg em = {0};
	enum db_err err = datadir_enter(data_dir, false, &em);

	return err == DB_OK ? EXIT_OK : command_unreachable(data_dir, err, &em);
}

/* ---- status */

typedef enum db_err (*text_put_fn)(struct buf *b, const char *json, size_t len, struct errmsg *em);

/* Asks for JSON and prints it, formatted by put; put NULL: as it is. */
static enum exit_code print_answer(const char *data_dir, const char *request, text_put_fn put)
{
	struct buf reply = {0};
	struct buf text = {0};
	struct wire_text answer = {0};
	struct errmsg em = {0};
	enum exit_code code = EXIT_OK;
	enum db_err err;

	err = command_ask(request, &reply, &answer, &em);
	if (err != DB_OK) {
		code = command_unreachable(data_dir, err, &em);
		goto fini;
	}
	if (put == NULL) {
		buf_put(&text, answer.text, answer.len);
		buf_puts(&text, "\n");
	} else {
		err = put(&text, answer.text, answer.len, &em);
	}
	if (err == DB_OK && text.failed)
		err = errmsg_set(&em, DB_NOMEM, "no memory for the status");
	if (err != DB_OK) {
		fprintf(stderr, "grizzly-supervisor: %s\n", em.text);
		code = EXIT_FAILED;
		goto fini;
	}
	if (fwrite(text.data, 1, text.len, stdout) != text.len || fflush(stdout) != 0)
		code = EXIT_FAILED;
fini:
	buf_fini(&reply);
	buf_fini(&text);
	return code;
}

static enum db_err put_status_as(struct buf *b, const char *text, size_t len, bool as_json, struct errmsg *em)
{
	struct json *status = json_parse(text, len, NULL);
	enum db_err err;

	problems_add(status, NULL, clock_wall_us());
	err = as_json ? DB_OK : status_text_put(b, status, em);
	if (err == DB_OK)
		status_partitions_put(b, status, as_json);
	json_free(status);
	return err;
}

static enum db_err put_status(struct buf *b, const char *json, size_t len, struct errmsg *em)
{
	return put_status_as(b, json, len, false, em);
}

static enum db_err put_status_json(struct buf *b, const char *json, size_t len, struct errmsg *em)
{
	enum db_err err = put_status_as(b, json, len, true, em);

	buf_puts(b, "\n");
	return err;
}

static enum exit_code print_status(const char *data_dir, bool json, bool clear)
{
	if (clear)
		fputs("\033[H\033[J", stdout);
	return print_answer(data_dir, "{\"command\":\"status\"}", json ? put_status_json : put_status);
}

enum exit_code command_status(const char *data_dir, bool json, bool watch)
{
	enum exit_code code = command_enter(data_dir);

	if (code != EXIT_OK)
		return code;
	code = print_status(data_dir, json, watch && isatty(STDOUT_FILENO));
	/* Until it is interrupted. A supervisor that is away may come back. */
	while (watch && code != EXIT_FAILED && sleep(WATCH_SECONDS) == 0)
		code = print_status(data_dir, json, isatty(STDOUT_FILENO));
	return code;
}

/* ---- switchover */

enum db_err command_read_result(const struct json *answer, struct command_result *out, struct errmsg *em)
{
	const char *status = json_get_string(answer, "status"), *code = json_get_string(answer, "code");
	const char *message = json_get_string(answer, "message");

	if (status == NULL || code == NULL || message == NULL || json_get_int(answer, "pid") <= 0)
		return errmsg_set(em, DB_INVALID, "the supervisor's answer is not understood");
	snprintf(out->status, sizeof(out->status), "%s", status);
	snprintf(out->code, sizeof(out->code), "%s", code);
	snprintf(out->message, sizeof(out->message), "%s", message);
	out->id = (uint64_t)json_get_int(answer, "id");
	out->pid = (int)json_get_int(answer, "pid");
	return DB_OK;
}

enum db_err command_ask_for_result(const char *request, struct command_result *out, struct errmsg *em)
{
	struct buf reply = {0};
	struct wire_text answer = {0};
	enum db_err err = command_ask(request, &reply, &answer, em);

	if (err == DB_OK) {
		struct json *json = json_parse(answer.text, answer.len, NULL);

		err = command_read_result(json, out, em);
		json_free(json);
	}
	buf_fini(&reply);
	return err;
}

static enum exit_code tell_result(const struct command_result *r)
{
	if (strcmp(r->status, "ok") == 0) {
		printf("%s\n", r->message);
		return EXIT_OK;
	}
	fprintf(stderr, "grizzly-supervisor: %s\n", r->message);
	return strcmp(r->code, "UNKNOWN_NODE") == 0 || strcmp(r->code, "BAD_REQUEST") == 0 ? EXIT_USAGE : EXIT_FAILED;
}

static char *switchover_request(const char *to)
{
	struct json *json = json_new_object();

	json_add_string(json, "command", "switchover");
	if (to != NULL)
		json_add_string(json, "to", to);
	return json_to_text(json);
}

/* what: "switchover" or "change". timeout_ms 0: as long as it takes. */
static enum db_err await_result(struct command_result *r, const char *what, uint64_t timeout_ms, struct errmsg *em)
{
	uint64_t deadline_ms = clock_mono_ms() + timeout_ms;
	enum db_err err = DB_OK;
	char request[96];

	while (err == DB_OK && strcmp(r->status, "running") == 0) {
		if (timeout_ms > 0 && clock_mono_ms() >= deadline_ms)
			return errmsg_set(em, DB_TIMEOUT, "the %s takes longer than %llu s", what,
					  (unsigned long long)timeout_ms / 1000);
		poll(NULL, 0, SWITCHOVER_POLL_MS);
		snprintf(request, sizeof(request), "{\"command\":\"%s-result\",\"id\":%llu}", what,
			 (unsigned long long)r->id);
		err = command_ask_for_result(request, r, em);
	}
	return err;
}

/* Sends a request, waits for its outcome and prints it. Takes request; what and timeout_ms as above. */
static enum exit_code have_done(const char *data_dir, char *request, const char *what, uint64_t timeout_ms)
{
	struct errmsg em = {0};
	struct command_result r = {0};
	enum db_err err = command_ask_for_result(request, &r, &em);

	free(request);
	if (err == DB_OK)
		err = await_result(&r, what, timeout_ms, &em);
	return err == DB_OK ? tell_result(&r) : command_unreachable(data_dir, err, &em);
}

enum exit_code command_hand_over(const char *data_dir, const char *to)
{
	char *request = switchover_request(to);

	if (request == NULL) {
		fprintf(stderr, "grizzly-supervisor: \"%s\" is not a valid node id\n", to == NULL ? "" : to);
		return EXIT_USAGE;
	}
	return have_done(data_dir, request, "switchover", SWITCHOVER_TIMEOUT_MS);
}

enum exit_code command_switchover(const char *data_dir, const char *to)
{
	enum exit_code code = command_enter(data_dir);

	return code == EXIT_OK ? command_hand_over(data_dir, to) : code;
}

/* ---- members */

static char *members_request(const char *command, const char *address, bool readonly)
{
	struct json *json = json_new_object();
	struct cluster_config config;
	char resolved[NI_MAXHOST];

	config_init(&config);
	if (config_load(&config, DATADIR_CONFIG, NULL) != DB_OK)
		config_init(&config); /* the file is being edited; the supervisor has the settings */
	address_book_resolve_alias(resolved, sizeof(resolved), address, &config);
	json_add_string(json, "command", command);
	json_add_string(json, "address", resolved);
	json_add_string(json, "given", address);
	json_add_bool(json, "readonly", readonly);
	return json_to_text(json);
}

/* Without a time limit: a large database takes long to catch up. The change goes on even if this command is
 * interrupted. */
static enum exit_code change_members(const char *data_dir, const char *command, const char *address, bool readonly)
{
	enum exit_code code = command_enter(data_dir);
	char *request;

	if (code != EXIT_OK)
		return code;
	request = members_request(command, address, readonly);
	if (request == NULL) {
		fprintf(stderr, "grizzly-supervisor: that is not a valid address\n");
		return EXIT_USAGE;
	}
	return have_done(data_dir, request, "change", 0);
}

enum exit_code command_add_replica(const char *data_dir, const char *address, bool readonly)
{
	return change_members(data_dir, "add-replica", address, readonly);
}

enum exit_code command_remove_replica(const char *data_dir, const char *address)
{
	return change_members(data_dir, "remove-replica", address, false);
}

enum exit_code command_replicas(const char *data_dir, bool json)
{
	enum exit_code code = command_enter(data_dir);

	return code == EXIT_OK ? print_answer(data_dir, "{\"command\":\"replicas\"}", json ? NULL : replicas_text_put)
			       : code;
}

/* ---- reload */

enum exit_code command_reload(const char *data_dir)
{
	enum exit_code code = command_enter(data_dir);
	struct errmsg em = {0};
	struct command_result r = {0};
	enum db_err err;

	if (code != EXIT_OK)
		return code;
	err = command_ask_for_result("{\"command\":\"reload\"}", &r, &em);
	return err == DB_OK ? tell_result(&r) : command_unreachable(data_dir, err, &em);
}

/* ---- events */

enum exit_code command_events(const char *data_dir, const struct timeline_view *view)
{
	struct errmsg em = {0};
	enum db_err err = datadir_enter(data_dir, false, &em);

	if (err == DB_OK)
		err = timeline_show(view, &em);
	if (err == DB_OK)
		return EXIT_OK;
	fprintf(stderr, "grizzly-supervisor: %s\n", em.text);
	return EXIT_FAILED;
}

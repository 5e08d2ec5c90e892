/* remote_request.c - see remote_request.h. */
#include "common/client/remote_request.h"

#include <sys/param.h>

#include "common/base/hex.h"
#include "common/client/between_nodes.h"
#include "common/http/server.h"
#include "common/config/config.h"
#include "common/json/number.h"

#define MARGIN_MS_MAX 50

static bool is_clean(const char *text, bool spaces)
{
	for (; *text != '\0'; text++)
		if ((unsigned char)*text < 0x20 || *text == 0x7f || (!spaces && *text == ' '))
			return false;
	return true;
}

enum db_err remote_request_check(const struct remote_request *r, bool is_url, struct errmsg *em)
{
	if (!is_url && strlen(r->address) >= REMOTE_ADDRESS_MAX)
		return errmsg_set(em, DB_INVALID, "an address of %zu characters", strlen(r->address));
	if (!is_url &&
	    (strpbrk(r->address, "/?#@\\") != NULL || !is_clean(r->address, false) || strchr(r->address, ':') == NULL))
		return errmsg_set(em, DB_INVALID, "\"%s\" is not host:port", r->address);
	if (r->path[0] != '/' || !is_clean(r->path, false))
		return errmsg_set(em, DB_INVALID, "\"%s\" is not a request path", r->path);
	if (r->token != NULL && !is_clean(r->token, false))
		return errmsg_set(em, DB_INVALID, "a token for %s has spaces or control characters", r->address);
	for (const char *const *header = r->headers; header != NULL && *header != NULL; header++)
		if (!is_clean(*header, true) || strchr(*header, ':') == NULL)
			return errmsg_set(em, DB_INVALID, "a header for %s is not \"Name: value\"", r->address);
	return DB_OK;
}

static void put_text(struct buf *out, const char *name, const char *value)
{
	if (value == NULL || value[0] == '\0')
		return;
	buf_puts(out, name);
	buf_put(out, value, strcspn(value, "\r\n"));
	buf_puts(out, "\r\n");
}

static void put_number(struct buf *out, const char *name, uint64_t value)
{
	char text[NUMBER_TEXT_MAX] = "";

	if (value != 0)
		text[number_put_uint(text, value)] = '\0';
	put_text(out, name, text);
}

static void put_cluster(struct buf *out, const uint8_t *id)
{
	char text[2 * 16 + 1] = "";

	if (id != NULL)
		hex_format(text, id, 16);
	put_text(out, CLUSTER_HEADER ": ", text);
}

void remote_request_put_head(struct buf *out, const struct remote_request *r)
{
	buf_puts(out, r->body != NULL ? "POST " : "GET ");
	buf_puts(out, r->path);
	put_text(out, " HTTP/1.1\r\nHost: ", r->address);
	put_text(out, "Authorization: Bearer ", r->token);
	if (r->body != NULL) {
		put_text(out, "Content-Type: ", r->content_type != NULL ? r->content_type : "application/json");
		if (r->body_len == 0)
			put_text(out, "Content-Length: ", "0");
		put_number(out, "Content-Length: ", r->body_len);
	}
	put_text(out, "Accept: ", r->accept);
	if (!r->member) /* Without this header, a proxy may compress the response. */
		buf_puts(out, "Accept-Encoding: identity\r\n");
	put_text(out, ROLE_MAX_HEADER ": ", r->role_max);
	put_text(out, REQUEST_ID_HEADER ": ", r->trace_id);
	put_text(out, ACTIVITY_HEADER ": ", r->activity);
	put_text(out, CLIENT_HEADER ": ", r->client);
	put_cluster(out, r->cluster_id);
	put_number(out, HOPS_HEADER ": ", r->hops);
	put_number(out, FORWARDED_TIMEOUT_HEADER ": ", r->timeout_ms);
	put_number(out, PATIENCE_HEADER ": ", r->patience_ms);
	put_number(out, PARTITION_HEADER ": ", r->catalog_version);
	put_number(out, FORWARDED_HEADER ": ", r->is_forwarded);
	put_number(out, NODE_PROOF_HEADER ": ", r->node_proof);
	put_number(out, CANCEL_HEADER ": ", r->cancels_on_close);
	for (const char *const *header = r->headers; header != NULL && *header != NULL; header++)
		if (strchr(*header, ':')[1] != '\0')
			put_text(out, "", *header);
}

void remote_request_end_head(struct buf *out, const uint8_t *cluster_id)
{
	put_cluster(out, cluster_id);
	buf_puts(out, "\r\n");
}

uint64_t remote_request_timeout_ms(uint64_t deadline_ms, uint64_t now_ms)
{
	uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 1;

	return left_ms - MIN(left_ms / 10, MARGIN_MS_MAX);
}

/* config_cors.c - "http.cors_origins" of cluster.json: the origins whose web pages may use the database from a browser.
 */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/base/integer.h"
#include "common/config/config_key.h"

/* Says why the text is no origin, which is scheme://host[:port], as browsers send it; NULL: it is one. */
static const char *fault_of(const char *origin)
{
	size_t scheme = strspn(origin, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-.");
	const char *host = origin + scheme + 3, *port;
	size_t len;

	if (strcmp(origin, "null") == 0)
		return "\"null\" is what any sandboxed page sends, and cannot be allowed";
	if (scheme == 0 || !isalpha((unsigned char)origin[0]) || strncmp(origin + scheme, "://", 3) != 0)
		return "it does not begin with http:// or https://";
	if (strpbrk(host, "/?#") != NULL)
		return "an origin ends with the host or port, without a path or slash";
	if (host[0] == '[') {
		len = 1 + strspn(host + 1, "0123456789abcdefABCDEF:.");
		if (len < 3 || host[len++] != ']')
			return "its host is not an IPv6 address in brackets";
	} else {
		len = strcspn(host, ":");
		if (len == 0 ||
		    strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._") != len)
			return "its host is not a name; wildcards are not supported";
	}
	port = host + len;
	if (port[0] != '\0' && (port[0] != ':' || strlen(port + 1) > 5 || !integer_parse(port + 1, 0, UINT16_MAX, NULL)))
		return "its port is not a number up to 65535";
	return NULL;
}

/* As browsers send it: in lower case, and without the scheme's default port. */
static void put_origin(char out[CONFIG_ORIGIN_MAX], const char *origin)
{
	size_t len = strlen(origin), i;

	for (i = 0; i <= len; i++)
		out[i] = (char)tolower((unsigned char)origin[i]);
	if (strncmp(out, "http://", 7) == 0 && len > 10 && strcmp(out + len - 3, ":80") == 0)
		out[len - 3] = '\0';
	else if (strncmp(out, "https://", 8) == 0 && len > 12 && strcmp(out + len - 4, ":443") == 0)
		out[len - 4] = '\0';
}

static void read_origin(struct config_cors *cors, const struct config_key *k, struct json_reader *r)
{
	const char *origin = config_string(r);
	const char *fault = origin == NULL                      ? "it is not a string"
			    : r->value.len >= CONFIG_ORIGIN_MAX ? "it is too long"
			    : cors->count == CONFIG_ORIGINS_MAX ? "there are too many"
			    : strcmp(origin, "*") == 0          ? NULL
								: fault_of(origin);

	if (fault != NULL)
		config_refuse(r, k, "expected an origin such as \"https://app.example.org\": %s", fault);
	else if (strcmp(origin, "*") == 0)
		cors->any = true;
	else
		put_origin(cors->origins[cors->count++], origin);
}

static void read_origins(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	const char *all = config_string(r);

	memset(&c->http.cors, 0, sizeof(c->http.cors));
	if (all != NULL && strcmp(all, "*") == 0)
		c->http.cors.any = true;
	else if (r->value.type != JSON_ARRAY)
		config_refuse(r, k, "expected \"*\" or a list of origins such as \"https://app.example.org\"");
	else
		while (json_reader_next(r))
			read_origin(&c->http.cors, k, r);
}

static void add_origins(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	struct json *list = c->http.cors.any ? NULL : json_add(object, k->name, json_new_array());

	if (c->http.cors.any)
		json_add_string(object, k->name, "*");
	for (size_t i = 0; list != NULL && i < c->http.cors.count; i++)
		json_add_string(list, NULL, c->http.cors.origins[i]);
}

const struct config_type config_origins = {read_origins, add_origins, "a list of origins, or \"*\"", NULL};

bool config_cors_is_set(const struct config_cors *cors)
{
	return cors->any || cors->count > 0;
}

const char *config_cors_allowed(const struct config_cors *cors, const char *origin)
{
	size_t i;

	if (cors->any)
		return "*";
	for (i = 0; i < cors->count; i++)
		if (strcasecmp(cors->origins[i], origin) == 0)
			return origin;
	return NULL;
}

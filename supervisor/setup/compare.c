/* compare.c - see compare.h. Scripts search the output of `status` for the messages, so keep their wording. */
#include "supervisor/setup/compare.h"

#include <stdio.h>
#include <string.h>

#include "common/config/config_digest.h"

/* A host is represented by its report, whose key is its name. */
struct comparison {
	const struct json *reports, *first, *own;
	struct json *findings;
	struct buf message; /* of the next finding */
};

/* Takes hosts, and empties the message. */
static void add_finding(struct comparison *c, const char *code, const char *subject, struct json *hosts)
{
	struct json *finding = json_add(c->findings, NULL, json_new_object());

	json_add_string(finding, "code", code);
	json_add_string(finding, "subject", subject);
	json_add(finding, "hosts", hosts);
	json_add_string(finding, "message", buf_text_or(&c->message, subject));
	buf_clear(&c->message);
}

static struct json *list_hosts(const struct json *host, const struct json *other)
{
	struct json *hosts = json_new_array();

	json_add_string(hosts, NULL, json_key(host));
	if (other != NULL)
		json_add_string(hosts, NULL, json_key(other));
	return hosts;
}

static void report_fault(struct comparison *c, const struct json *host, const struct json *fault)
{
	const char *code = json_get_string_or(fault, "code", ""), *subject = json_get_string_or(fault, "subject", "");
	const bool is_of_cluster = json_get_bool(fault, SETUP_OF_CLUSTER);
	struct json *finding = is_of_cluster ? setup_find(c->findings, code, subject) : NULL;

	if (finding != NULL) {
		json_add_string(json_get(finding, "hosts"), NULL, json_key(host));
		return;
	}
	if (!is_of_cluster)
		buf_printf(&c->message, "host %s: ", json_key(host));
	buf_puts(&c->message, json_get_string_or(fault, "text", ""));
	add_finding(c, code, subject, list_hosts(host, NULL));
	if (is_of_cluster && json_get(fault, SETUP_EXPIRES) != NULL &&
	    (finding = setup_find(c->findings, code, subject)) != NULL)
		json_add_int(finding, SETUP_EXPIRES, json_get_int(fault, SETUP_EXPIRES));
}

/* ---- settings */

static const char *value_of(const struct json *host, const char *name)
{
	return json_get_string(json_get(host, SETUP_VALUES), name);
}

/* Returns the first host, beginning with this one, that has the value. NULL stands for any value. */
static const struct json *find_with(const struct json *host, const char *name, const char *value)
{
	for (; host != NULL; host = json_next(host)) {
		const char *own = value_of(host, name);

		if (own != NULL && (value == NULL || strcmp(own, value) == 0))
			break;
	}
	return host;
}

static bool pair_differs(const struct json *host, const struct json *other, const char *name)
{
	const char *left = value_of(host, name), *right = value_of(other, name);

	return left != NULL && right != NULL && strcmp(left, right) != 0;
}

static bool any_differs(const struct comparison *c, const char *name)
{
	const struct json *first = find_with(c->first, name, NULL);

	for (const struct json *host = first; host != NULL; host = json_next(host))
		if (pair_differs(first, host, name))
			return true;
	return false;
}

static bool must_agree(const char *name)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++)
		if ((k->use & CONFIG_AGREED) != 0 && strcmp(config_full_name(k).text, name) == 0)
			return true;
	return false;
}

/* Adds one finding, which lists the hosts that have each value. */
static void report_values(struct comparison *c, const char *code, const char *name)
{
	struct json *hosts = json_new_array();
	char subject[CONFIG_REMOTE_ADDRESS_MAX + sizeof(struct config_full_name)];

	snprintf(subject, sizeof(subject), "%.*s", (int)(strchrnul(name, CONFIG_NAME_END) - name), name);
	buf_printf(&c->message, "%s differs between the hosts", subject);
	for (const struct json *host = c->first; host != NULL; host = json_next(host)) {
		const char *value = value_of(host, name), *shown = value;
		const bool is_first = json_first(hosts) == NULL;

		if (value == NULL || find_with(c->first, name, value) != host)
			continue;
		if (value[0] == CONFIG_HASH_MARK)
			shown = is_first ? "one value" : "another value";
		buf_printf(&c->message, "%s %s on", is_first ? ":" : ";", shown);
		for (const struct json *same = host; same != NULL; same = find_with(json_next(same), name, value)) {
			buf_printf(&c->message, "%s %s", same == host ? "" : ",", json_key(same));
			json_add_string(hosts, NULL, json_key(same));
		}
	}
	add_finding(c, code, subject, hosts);
}

/* Adds a finding for each host that differs from the reference. */
static void report_pairs(struct comparison *c, const char *code, const char *name, const struct json *reference)
{
	for (const struct json *host = c->first; host != NULL; host = json_next(host)) {
		if (!pair_differs(reference, host, name))
			continue;
		if (must_agree(name))
			buf_printf(&c->message,
				   "host %s has other settings: %s is %s there and %s here. They must agree; the host "
				   "that was changed starts no voter until they do",
				   json_key(host), name, value_of(host, name), value_of(reference, name));
		else if (strcmp(name, "sql.extensions") == 0)
			buf_printf(&c->message,
				   "host %s has other sql.extensions: [%.500s] there and [%s] here. SQL that needs one "
				   "fails on a host that lacks it",
				   json_key(host), value_of(host, name), value_of(reference, name));
		else
			buf_printf(&c->message, "the setting \"%s\" differs between the hosts %s and %s", name,
				   json_key(reference), json_key(host));
		add_finding(c, code, name, list_hosts(reference, host));
	}
}

static void report_difference(struct comparison *c, const char *name, const struct json *first)
{
	if (must_agree(name) || strcmp(name, "sql.extensions") == 0)
		report_pairs(c, "host_misconfigured", name, c->own);
	else if (strcmp(name, "roles") == 0)
		report_pairs(c, "roles_differ", name, first);
	else if (strcmp(name, "archive.url") == 0 || strcmp(name, "archive.dir") == 0)
		report_values(c, "archive_differs", name);
	else if (strncmp(name, "archive.", 8) != 0 || !any_differs(c, "archive.url")) /* One finding says enough. */
		report_values(c, "settings_differ", name);
}

/* ---- keys and certificates */

static bool cannot_decrypt(const struct json *reader, const struct json *writer)
{
	const char *id = json_as_string(json_first(json_get(writer, SETUP_ARCHIVE_KEYS)));
	const struct json *keys = json_get(reader, SETUP_ARCHIVE_KEYS);

	return id != NULL && keys != NULL && !setup_list_has(keys, id);
}

static bool distrusts(const struct json *host, const struct json *member)
{
	const struct json *trusted = json_get(host, SETUP_TRUSTED), *issuers = json_get(member, SETUP_ISSUERS);

	return trusted != NULL && issuers != NULL && !setup_lists_overlap(issuers, trusted);
}

/* A host's file must fit each other host, without having to be equal. */
static const struct requirement {
	const char *code, *subject, *failure;
	bool (*fails)(const struct json *host, const struct json *other);
} requirements[] = {
    {"archive_differs", "archive.key_file", "lacks the key that encrypts on", cannot_decrypt},
    {"certificate_untrusted", "tls.ca_file", "does not accept the certificate of", distrusts},
};

static void check_requirement(struct comparison *c, const struct requirement *r, const struct json *host)
{
	struct json *hosts = NULL;

	for (const struct json *other = c->first; other != NULL; other = json_next(other)) {
		if (other == host || !r->fails(host, other))
			continue;
		if (hosts == NULL) {
			buf_printf(&c->message, "%s of host %s %s %s", r->subject, json_key(host), r->failure,
				   json_key(other));
			hosts = list_hosts(host, other);
		} else {
			buf_printf(&c->message, ", %s", json_key(other));
			json_add_string(hosts, NULL, json_key(other));
		}
	}
	if (hosts != NULL)
		add_finding(c, r->code, r->subject, hosts);
}

/* ---- ports */

/* Returns NULL if host reaches all ports of target, or if certificate_untrusted says why it does not. */
static const char *unreachable_ports(const struct comparison *c, const struct json *host, const char *target)
{
	const struct json *other = json_get(c->reports, target);

	if (distrusts(host, other) || distrusts(other, host))
		return NULL;
	return json_get_string(json_get(json_get(host, SETUP_UNREACHABLE), target), SETUP_PORTS);
}

/* Returns the first host, beginning with this one, that fails at exactly these ports of target. */
static const struct json *find_failing(const struct comparison *c, const struct json *host, const char *target,
				       const char *ports)
{
	for (; host != NULL; host = json_next(host)) {
		const char *own = unreachable_ports(c, host, target);

		if (own != NULL && strcmp(own, ports) == 0)
			break;
	}
	return host;
}

/* Hosts that fail in the same way share one finding. */
static void check_ports(struct comparison *c, const struct json *host, const char *target)
{
	const char *ports = unreachable_ports(c, host, target);
	struct json *hosts;

	if (ports == NULL || find_failing(c, c->first, target, ports) != host)
		return;
	hosts = json_new_array();
	json_add_string(hosts, NULL, target);
	buf_printf(&c->message, "new connections to host %s from", target);
	for (const struct json *same = host; same != NULL; same = find_failing(c, json_next(same), target, ports)) {
		buf_printf(&c->message, "%s %s", same == host ? "" : ",", json_key(same));
		json_add_string(hosts, NULL, json_key(same));
	}
	buf_printf(&c->message, " fail at %s", ports);
	add_finding(c, "port_unreachable", target, hosts);
}

struct json *setup_compare(const struct json *reports, const char *own_host)
{
	struct comparison c = {.reports = reports,
			       .first = json_first(reports),
			       .own = json_get(reports, own_host),
			       .findings = json_new_array()};

	for (const struct json *host = c.first; host != NULL; host = json_next(host)) {
		for (const struct json *v = json_first(json_get(host, SETUP_FAULTS)); v != NULL; v = json_next(v))
			report_fault(&c, host, v);
		for (size_t i = 0; i < sizeof(requirements) / sizeof(requirements[0]); i++)
			check_requirement(&c, &requirements[i], host);
		for (const struct json *v = json_first(json_get(host, SETUP_UNREACHABLE)); v != NULL; v = json_next(v))
			if (json_key(v) != NULL)
				check_ports(&c, host, json_key(v));
		if (json_next(host) == NULL)
			break;
		for (const struct json *v = json_first(json_get(host, SETUP_VALUES)); v != NULL; v = json_next(v)) {
			const char *name = json_key(v);

			if (name != NULL && find_with(c.first, name, NULL) == host && any_differs(&c, name))
				report_difference(&c, name, host);
		}
	}
	buf_fini(&c.message);
	return c.findings;
}

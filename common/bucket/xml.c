/* xml.c - see xml.h. */
#include "common/bucket/xml.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"

#define TAG_MAX    48
#define ENTITY_MAX 12

bool xml_next(struct xml *rest, const char *name, struct xml *content)
{
	const char *at = rest->text, *end, *close;
	char tag[TAG_MAX];
	size_t len = (size_t)snprintf(tag, sizeof(tag), "<%s", name);

	if (rest->len == 0)
		return false;
	end = at + rest->len;
	do {
		at = memmem(at, (size_t)(end - at), tag, len);
		if (at == NULL || (at += len) == end)
			return false;
	} while (*at != '>' && *at != '/' && !isspace((unsigned char)*at));
	at = memchr(at, '>', (size_t)(end - at));
	if (at == NULL)
		return false;
	at++;
	len = at[-2] == '/' ? 0 : (size_t)snprintf(tag, sizeof(tag), "</%s>", name);
	close = len == 0 ? at : memmem(at, (size_t)(end - at), tag, len);
	if (close == NULL)
		return false;
	*content = (struct xml){at, (size_t)(close - at)};
	*rest = (struct xml){close + len, (size_t)(end - close) - len};
	return true;
}

/* Returns the character that "amp", "#38" or "#x26" stands for, or 0. */
static uint32_t entity_value(const char *entity)
{
	static const char *const names[] = {"amp", "lt", "gt", "quot", "apos"};
	unsigned long value;
	char *end;

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		if (strcmp(entity, names[i]) == 0)
			return (uint32_t)("&<>\"'"[i]);
	if (entity[0] != '#')
		return 0;
	value = entity[1] == 'x' ? strtoul(entity + 2, &end, 16) : strtoul(entity + 1, &end, 10);
	return *end == '\0' && value <= 0x10ffff ? (uint32_t)value : 0;
}

static bool decode(struct xml in, char *out, size_t size)
{
	size_t used = 0;

	for (size_t i = 0; i < in.len; i++) {
		char bytes[TEXT_UTF8_MAX] = {in.text[i]}, entity[ENTITY_MAX] = {0};
		size_t len = 1;

		if (in.text[i] == '&') {
			for (size_t n = 0; ++i < in.len && in.text[i] != ';' && n < ENTITY_MAX - 1; n++)
				entity[n] = in.text[i];
			if (i == in.len || in.text[i] != ';')
				return false;
			len = (size_t)(text_put_utf8(bytes, entity_value(entity)) - bytes);
		}
		if (bytes[0] == '\0' || used + len >= size)
			return false;
		memcpy(out + used, bytes, len);
		used += len;
	}
	out[used] = '\0';
	return true;
}

bool xml_text(struct xml in, const char *name, char *out, size_t size)
{
	struct xml content;

	if (xml_next(&in, name, &content) && decode(content, out, size))
		return true;
	out[0] = '\0';
	return false;
}

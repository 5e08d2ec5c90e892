/* plan_tree.c - see plan_tree.h. */
#include "shell/output/plan_tree.h"

#include <sys/param.h>

#include "shell/output/value_text.h"

#define DEPTH_MAX 100 /* deeper steps are drawn at this depth */

enum { ID, PARENT, UNUSED, DETAIL, COLUMN_COUNT };

struct node {
	int64_t id;
	size_t parent; /* its index plus 1; 0: none */
	size_t depth;
	size_t text_end; /* in plan_tree.texts */
	bool has_next_sibling;
};

bool plan_tree_fits(const char *const *names, size_t count)
{
	return count == COLUMN_COUNT && strcmp(names[ID], "id") == 0 && strcmp(names[PARENT], "parent") == 0 &&
	       strcmp(names[UNUSED], "notused") == 0 && strcmp(names[DETAIL], "detail") == 0;
}

static int64_t integer_of(const struct query_value *v)
{
	return v->type == QUERY_INTEGER ? v->integer : 0;
}

void plan_tree_add(struct plan_tree *t, const struct query_value *row)
{
	struct node *nodes = (struct node *)t->nodes.data, *sibling = NULL;
	struct node node = {.id = integer_of(&row[ID]), .parent = t->nodes.len / sizeof(node)};

	while (node.parent > 0 && nodes[node.parent - 1].id != integer_of(&row[PARENT])) {
		sibling = &nodes[node.parent - 1];
		node.parent = sibling->parent;
	}
	if (sibling != NULL)
		sibling->has_next_sibling = true;
	if (node.parent > 0)
		node.depth = MIN(nodes[node.parent - 1].depth + 1, DEPTH_MAX);
	value_put_plain(&t->texts, &row[DETAIL], "");
	buf_put_u8(&t->texts, '\n');
	node.text_end = t->texts.len;
	buf_put(&t->nodes, &node, sizeof(node));
}

void plan_tree_finish(struct plan_tree *t, struct buf *out)
{
	const struct node *nodes = (const struct node *)t->nodes.data;
	bool line_goes_on[DEPTH_MAX + 1] = {false};

	out->failed |= t->nodes.failed || t->texts.failed;
	if (t->nodes.len > 0)
		buf_puts(out, "QUERY PLAN\n");
	for (size_t i = 0, at = 0; !out->failed && i < t->nodes.len / sizeof(*nodes); at = nodes[i++].text_end) {
		for (size_t depth = 0; depth < nodes[i].depth; depth++)
			buf_puts(out, line_goes_on[depth] ? "|  " : "   ");
		line_goes_on[nodes[i].depth] = nodes[i].has_next_sibling;
		buf_puts(out, nodes[i].has_next_sibling ? "|--" : "`--");
		buf_put(out, t->texts.data + at, nodes[i].text_end - at);
	}
	buf_fini(&t->nodes);
	buf_fini(&t->texts);
}

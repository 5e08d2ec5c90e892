/* main.c - grizzly-master: a node that starts as the master of a new cluster. */
#include "node/node.h"

int main(int argc, char **argv)
{
	return node_run(NODE_PROGRAM_MASTER, argc, argv);
}

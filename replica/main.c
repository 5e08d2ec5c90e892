/* main.c - grizzly-replica: a node that starts as a replica, and is promoted when the supervisor says so. */
#include "node/node.h"

int main(int argc, char **argv)
{
	return node_run(NODE_PROGRAM_REPLICA, argc, argv);
}

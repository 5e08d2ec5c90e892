/* untestable_sqlite.c - preloaded, it makes SQLite behave as if it was built with SQLITE_UNTESTABLE. */

int sqlite3_test_control(int operation, ...)
{
	(void)operation;
	return 0;
}

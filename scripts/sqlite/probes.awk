# probes.awk - turns each run of "#probe" lines in faults.sed into one string of a C array.
BEGIN {
	print "#include <stddef.h>"
	print "#include \"common/sql/library.h\""
	print "const char *const sql_library_probes[] = {"
}
/^#probe / {
	print "\t\"" substr($0, 8) " \""
	is_open = 1
	next
}
is_open {
	print "\t,"
	is_open = 0
}
END {
	print "\tNULL};"
}

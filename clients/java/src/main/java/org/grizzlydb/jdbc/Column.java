package org.grizzlydb.jdbc;

/** A column of a result. An expression has an empty declared type. */
record Column(String name, String declaredType) {
}

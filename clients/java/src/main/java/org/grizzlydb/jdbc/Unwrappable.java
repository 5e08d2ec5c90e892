package org.grizzlydb.jdbc;

import java.sql.SQLException;
import java.sql.Wrapper;

/**
 * An object that wraps nothing but itself. The classes of JDBC's objects are public, because tools and scripting
 * languages call their methods by reflection.
 */
public interface Unwrappable extends Wrapper {
    @Override
    default <T> T unwrap(Class<T> type) throws SQLException {
        if (!isWrapperFor(type)) {
            throw Errors.create("this is no " + type.getName(), Errors.WRONG_ARGUMENT);
        }
        return type.cast(this);
    }

    @Override
    default boolean isWrapperFor(Class<?> type) { return type.isInstance(this); }
}

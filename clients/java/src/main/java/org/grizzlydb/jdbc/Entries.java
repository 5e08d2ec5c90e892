package org.grizzlydb.jdbc;

import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Parses the lines of a cursor's response that are objects. It remembers those around the rows, because they are the
 * same each time that a query runs, and are most of a short result.
 */
final class Entries {
    private static final int KNOWN_MAX = 128;
    private static final int KNOWN_LINE_BYTES_MAX = 4096;

    /** Only a step_begin has columns. */
    record Entry(String type, List<Column> columns, Object error) {
    }

    private final Map<String, Entry> known = new HashMap<>();

    Entry parse(byte[] bytes, int start, int end) throws ProtocolException {
        String line = end - start > KNOWN_LINE_BYTES_MAX ? null
                : new String(bytes, start, end - start, StandardCharsets.ISO_8859_1);
        Entry entry = known.get(line);
        if (entry != null) {
            return entry;
        }
        Object object = Json.parse(bytes, start, end);
        String type = Json.text(object, "type", "");
        entry = new Entry(type, type.equals("step_begin") ? List.copyOf(Hrana.columns(object)) : null,
                Json.get(object, "error"));
        if (line != null && !type.equals("row")) {
            if (known.size() == KNOWN_MAX) {
                known.clear();
            }
            known.put(line, entry);
        }
        return entry;
    }
}

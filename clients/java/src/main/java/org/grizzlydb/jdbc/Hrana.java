package org.grizzlydb.jdbc;

import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;

/** The bodies that docs/internals/hrana.md describes. A value is null, Long, Double, String or byte[]. */
final class Hrana {
    /** A statement with its arguments, as JSON. */
    record Step(Sql sql, String json) {
        static final Step COMMIT = parse("COMMIT");
        static final Step ROLLBACK = parse("ROLLBACK");

        /** For the driver's own statements. */
        static Step parse(String text, Object... arguments) {
            return of(Sql.parse(text), arguments);
        }

        static Step of(Sql sql, Object... arguments) {
            StringBuilder out = new StringBuilder(FIRST_CAPACITY);
            Json.quote(out.append("{\"sql\":"), sql.text()).append(",\"args\":[");
            for (int i = 0; i < arguments.length; i++) {
                encode(out.append(i == 0 ? "" : ","), arguments[i]);
            }
            return new Step(sql, out.append("]}").toString());
        }
    }

    /** The result of a step that has succeeded. The rowid and the warning may be null. */
    record Result(List<Column> columns, List<Object[]> rows, long changes, Long lastRowid, String warning) {
        static final Result EMPTY = new Result(List.of(), List.of(), 0, null, null);
    }

    /** The response to a pipeline. Its results are those of the steps before the failure, which may be null. */
    record Response(String baton, List<Result> results, Failure failure, boolean isAutocommit) {
    }

    /** A short statement fits, so that its builder need not grow. */
    private static final int FIRST_CAPACITY = 160;
    private static final Map<String, String> VALUE_KEYS = Map.of("blob", "base64", "$blob", "$blob");

    private Hrana() {
    }

    static String cursor(String baton, List<Step> steps) {
        return batch(begin(baton), steps).append("]},\"plain_rows\":true}").toString();
    }

    /** If isAtomic, the last step is a COMMIT, and the server rolls back unless that succeeds. */
    static String pipeline(String baton, List<Step> steps, boolean isAtomic) {
        StringBuilder out = batch(begin(baton).append("\"requests\":[{\"type\":\"batch\","), steps);
        if (isAtomic) {
            out.append(",{\"stmt\":{\"sql\":\"ROLLBACK\"},\"condition\":{\"type\":\"not\",\"cond\":{\"type\":\"ok\",")
                    .append("\"step\":").append(steps.size() - 1).append("}}}");
        }
        return out.append("]}},{\"type\":\"get_autocommit\"}]}").toString();
    }

    static String describe(String baton, Sql sql) {
        StringBuilder out = begin(baton).append("\"requests\":[{\"type\":\"describe\",\"sql\":");
        return Json.quote(out, sql.text()).append("},{\"type\":\"get_autocommit\"}]}").toString();
    }

    static String close(String baton) {
        return begin(baton).append("\"requests\":[{\"type\":\"close\"}]}").toString();
    }

    /** The baton comes first, because a node may read only the beginning of a body that is too large. */
    private static StringBuilder begin(String baton) {
        return Json.quote(new StringBuilder(2 * FIRST_CAPACITY).append("{\"baton\":"), baton).append(',');
    }

    /** Each step runs if the one before has succeeded. The list stays open. */
    private static StringBuilder batch(StringBuilder out, List<Step> steps) {
        out.append("\"batch\":{\"steps\":[{\"stmt\":").append(steps.get(0).json()).append('}');
        for (int i = 1; i < steps.size(); i++) {
            out.append(",{\"stmt\":").append(steps.get(i).json())
                    .append(",\"condition\":{\"type\":\"ok\",\"step\":").append(i - 1).append("}}");
        }
        return out;
    }

    private static void encode(StringBuilder out, Object value) {
        if (value instanceof Long number) {
            out.append("{\"type\":\"integer\",\"value\":\"").append(number.longValue()).append("\"}");
        } else if (value instanceof String text) {
            Json.quote(out.append("{\"type\":\"text\",\"value\":"), text).append('}');
        } else if (value instanceof Double real && !real.isNaN()) {
            out.append("{\"type\":\"float\",\"value\":").append(real.toString().replace("Infinity", "1e999"))
                    .append('}');
        } else if (value instanceof byte[] blob) {
            out.append("{\"type\":\"blob\",\"base64\":\"").append(Base64.getEncoder().encodeToString(blob))
                    .append("\"}");
        } else {
            assert value == null || value instanceof Double;
            out.append("{\"type\":\"null\"}");
        }
    }

    /** Parses the response to pipeline() with so many steps, to describe() with one, or to close() with none. */
    static Response parseResponse(byte[] body, int stepCount) throws ProtocolException {
        Object document = Json.parse(body, 0, body.length);
        String baton = Json.text(document, "baton", null);
        List<?> replies = Json.list(document, "results");
        Object reply = item(replies, 0);
        Object state = replies.size() > 1 ? Json.get(replies.get(1), "response") : null;
        boolean isAutocommit = state != null && Json.as(Boolean.class, Json.get(state, "is_autocommit"));
        if (Json.get(reply, "error") != null) {
            return new Response(baton, List.of(), new Failure(Json.get(reply, "error")), isAutocommit);
        }
        Object result = Json.get(Json.get(reply, "response"), "result");
        if (stepCount == 1 && Json.get(result, "cols") != null) {
            Result description = new Result(columns(result), List.of(), 0, null, null);
            return new Response(baton, List.of(description), null, isAutocommit);
        }
        List<Result> results = new ArrayList<>();
        for (int i = 0; i < stepCount; i++) {
            Object step = item(Json.list(result, "step_results"), i);
            if (step == null) {
                return new Response(baton, results, new Failure(item(Json.list(result, "step_errors"), i)),
                        isAutocommit);
            }
            results.add(result(step));
        }
        return new Response(baton, results, null, isAutocommit);
    }

    private static Object item(List<?> list, int index) throws ProtocolException {
        if (index >= list.size()) {
            throw Json.malformed();
        }
        return list.get(index);
    }

    private static Result result(Object step) throws ProtocolException {
        List<Column> columns = columns(step);
        List<Object[]> rows = new ArrayList<>();
        for (Object row : Json.list(step, "rows")) {
            rows.add(row(row, columns.size()));
        }
        String rowid = Json.text(step, "last_insert_rowid", null);
        return new Result(columns, rows, Json.as(Long.class, Json.get(step, "affected_row_count")),
                rowid == null ? null : (Long) decode("integer", rowid), Json.text(step, "warning", null));
    }

    static List<Column> columns(Object holder) throws ProtocolException {
        List<Column> columns = new ArrayList<>();
        for (Object column : Json.list(holder, "cols")) {
            columns.add(new Column(Json.text(column, "name", ""), Json.text(column, "decltype", "")));
        }
        return columns;
    }

    static Object[] row(Object array, int columnCount) throws ProtocolException {
        Object[] row = Json.as(List.class, array).toArray();
        if (row.length != columnCount) {
            throw Json.malformed();
        }
        return decodeAll(row);
    }

    /** Takes plain values, and replaces those that name their type. */
    static Object[] decodeAll(Object[] row) throws ProtocolException {
        for (int i = 0; i < row.length; i++) {
            if (!(row[i] == null || row[i] instanceof String || row[i] instanceof Number || row[i] instanceof byte[])) {
                String type = Json.text(row[i], "type", "$blob");
                row[i] = decode(type, Json.get(row[i], VALUE_KEYS.getOrDefault(type, "value")));
            }
        }
        return row;
    }

    private static Object decode(String type, Object value) throws ProtocolException {
        try {
            return switch (type) {
                case "null" -> null;
                case "integer" -> Long.valueOf(Json.as(String.class, value));
                case "float" -> Double.valueOf(Json.as(Number.class, value).doubleValue());
                case "text" -> Json.as(String.class, value);
                case "blob", "$blob" -> Base64.getDecoder().decode(Json.as(String.class, value));
                default -> throw Json.malformed();
            };
        } catch (IllegalArgumentException e) {
            throw Json.malformed();
        }
    }
}

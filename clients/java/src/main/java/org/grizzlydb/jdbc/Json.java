package org.grizzlydb.jdbc;

import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.DoubleStream;

/**
 * Parses JSON into Map, List, String, Long, Double, Boolean and null. A number is a Double if it has a point or an
 * exponent. The JDK has no parser, and the driver must need no other jar.
 */
final class Json {
    private static final int DEPTH_MAX = 32;
    private static final byte[] BLOB_START = "{\"$blob\":\"".getBytes(StandardCharsets.US_ASCII);
    /** So many decimal digits always fit in a long. */
    private static final int LONG_DIGITS = 18;
    /** These and a number of up to 15 digits are exact doubles, so their quotient is the correctly rounded value. */
    private static final double[] POWERS_OF_TEN = DoubleStream.iterate(1, power -> power * 10).limit(17).toArray();

    private final byte[] bytes;
    private final int end;
    private int at;

    private Json(byte[] bytes, int start, int end) {
        this.bytes = bytes;
        this.at = start;
        this.end = end;
    }

    static Object parse(byte[] bytes, int start, int end) throws ProtocolException {
        Json parser = new Json(bytes, start, end);
        Object value = parser.value(0);
        parser.expectEnd();
        return value;
    }

    /** Parses an array of exactly so many values, among which a blob may already be a byte[]. */
    static Object[] parseRow(byte[] bytes, int start, int end, int count) throws ProtocolException {
        Json parser = new Json(bytes, start, end);
        Object[] row = new Object[count];
        parser.expect('[');
        for (int i = 0; i < count; i++) {
            if (i > 0) {
                parser.expect(',');
            }
            byte[] blob = parser.at < end && bytes[parser.at] == '{' ? parser.blob() : null;
            row[i] = blob == null ? parser.value(1) : blob;
        }
        parser.expect(']');
        parser.expectEnd();
        return row;
    }

    static ProtocolException malformed() {
        return new ProtocolException("the response is incomplete, or not Grizzly's");
    }

    /** Returns a value that must be of this type, and not null. */
    static <T> T as(Class<T> type, Object value) throws ProtocolException {
        if (!type.isInstance(value)) {
            throw malformed();
        }
        return type.cast(value);
    }

    /** Returns the member of an object, or null. */
    static Object get(Object object, String name) throws ProtocolException {
        return as(Map.class, object).get(name);
    }

    /** Returns a member that is a string, or the fallback if it is missing. */
    static String text(Object object, String name, String fallback) throws ProtocolException {
        Object value = get(object, name);
        return value == null ? fallback : as(String.class, value);
    }

    static List<?> list(Object object, String name) throws ProtocolException {
        return as(List.class, get(object, name));
    }

    static StringBuilder quote(StringBuilder out, String text) {
        if (text == null) {
            return out.append("null");
        }
        out.append('"');
        int copied = 0;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c < ' ' || c == '"' || c == '\\') {
                out.append(text, copied, i).append(c < ' ' ? "\\u" + HexFormat.of().toHexDigits(c) : "\\" + c);
                copied = i + 1;
            }
        }
        return out.append(copied == 0 ? text : text.substring(copied)).append('"');
    }

    private Object value(int depth) throws ProtocolException {
        skipSpace();
        if (at == end || depth > DEPTH_MAX) {
            throw malformed();
        }
        return switch (bytes[at]) {
            case '"' -> string();
            case '{' -> object(depth);
            case '[' -> array(depth);
            case 'n' -> word("null", null);
            case 't' -> word("true", true);
            case 'f' -> word("false", false);
            default -> number();
        };
    }

    private Map<String, Object> object(int depth) throws ProtocolException {
        Map<String, Object> members = new HashMap<>();
        at++;
        if (!take('}')) {
            do {
                String name = as(String.class, value(depth + 1));
                expect(':');
                members.put(name, value(depth + 1));
            } while (take(','));
            expect('}');
        }
        return members;
    }

    /** Returns null unless the usual spelling of a plain row's blob follows. It costs a fraction of an object. */
    private byte[] blob() throws ProtocolException {
        int start = at + BLOB_START.length;
        if (start > end || !Arrays.equals(bytes, at, start, BLOB_START, 0, BLOB_START.length)) {
            return null;
        }
        int stop = Bytes.find(bytes, start, end, '"', '\\');
        if (stop + 1 >= end || bytes[stop] != '"' || bytes[stop + 1] != '}') {
            return null;
        }
        at = stop + 2;
        try {
            return Base64.getDecoder().decode(Arrays.copyOfRange(bytes, start, stop));
        } catch (IllegalArgumentException e) {
            throw malformed();
        }
    }

    private List<Object> array(int depth) throws ProtocolException {
        List<Object> items = new ArrayList<>();
        at++;
        if (!take(']')) {
            do {
                items.add(value(depth + 1));
            } while (take(','));
            expect(']');
        }
        return items;
    }

    private String string() throws ProtocolException {
        at++;
        String first = unescapedPart();
        StringBuilder whole = null;
        while (next() == '\\') {
            whole = whole == null ? new StringBuilder(first) : whole;
            whole.append(escaped()).append(unescapedPart());
        }
        return whole == null ? first : whole.toString();
    }

    private String unescapedPart() {
        int start = at;
        at = Bytes.find(bytes, start, end, '"', '\\');
        return new String(bytes, start, at - start, StandardCharsets.UTF_8);
    }

    private char escaped() throws ProtocolException {
        byte letter = next();
        int index = "\"\\/bfnrt".indexOf(letter);
        if (index >= 0) {
            return "\"\\/\b\f\n\r\t".charAt(index);
        }
        int code = 0;
        for (int i = 0; i < 4; i++) {
            int digit = Character.digit(next(), 16);
            if (letter != 'u' || digit < 0) {
                throw malformed();
            }
            code = code * 16 + digit;
        }
        return (char) code;
    }

    private Object number() throws ProtocolException {
        int start = at;
        int sign = take('-') ? -1 : 1;
        int digitsStart = at;
        long value = takeDigits(0);
        int digitsEnd = at;
        if (digitsEnd == digitsStart) {
            throw malformed();
        }
        if (at < end && bytes[at] == '.') {
            at++;
            value = takeDigits(value);
        }
        int plainEnd = at;
        while (at < end && isInExponent(bytes[at])) {
            at++;
        }
        if (at == digitsEnd && at - digitsStart <= LONG_DIGITS) {
            return sign * value;
        }
        if (at == plainEnd && at - digitsStart < POWERS_OF_TEN.length) {
            return sign * (value / POWERS_OF_TEN[at - digitsEnd - 1]);
        }
        String text = new String(bytes, start, at - start, StandardCharsets.ISO_8859_1);
        try {
            return at == digitsEnd ? (Object) Long.valueOf(text) : (Object) Double.valueOf(text);
        } catch (NumberFormatException e) {
            throw malformed();
        }
    }

    private long takeDigits(long before) {
        long value = before;
        for (; at < end && bytes[at] >= '0' && bytes[at] <= '9'; at++) {
            value = value * 10 + bytes[at] - '0';
        }
        return value;
    }

    private static boolean isInExponent(byte c) {
        return c == 'e' || c == 'E' || c == '+' || c == '-' || c >= '0' && c <= '9';
    }

    private Object word(String word, Object value) throws ProtocolException {
        for (int i = 0; i < word.length(); i++) {
            if (next() != word.charAt(i)) {
                throw malformed();
            }
        }
        return value;
    }

    private byte next() throws ProtocolException {
        if (at == end) {
            throw malformed();
        }
        return bytes[at++];
    }

    private boolean take(char c) {
        skipSpace();
        boolean isThere = at < end && bytes[at] == c;
        at += isThere ? 1 : 0;
        return isThere;
    }

    private void expect(char c) throws ProtocolException {
        if (!take(c)) {
            throw malformed();
        }
    }

    private void expectEnd() throws ProtocolException {
        skipSpace();
        if (at < end) {
            throw malformed();
        }
    }

    private void skipSpace() {
        while (at < end && (bytes[at] == ' ' || bytes[at] == '\n' || bytes[at] == '\r' || bytes[at] == '\t')) {
            at++;
        }
    }
}

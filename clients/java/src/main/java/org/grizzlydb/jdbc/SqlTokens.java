package org.grizzlydb.jdbc;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Splits SQL into tokens as SQLite does, and skips spaces and comments. */
final class SqlTokens {
    /** It would otherwise pass for two parameters, in host:port@table. */
    private static final Pattern REMOTE_PORT = Pattern.compile(":\\d++@");
    /** SQLite refuses a number that is longer, and the limit keeps it within an int. */
    private static final int PARAMETER_DIGITS_MAX = 6;

    private final String sql;
    private int start;
    private int at;

    SqlTokens(String sql) {
        this.sql = sql;
    }

    /** Returns the index of the last token's first character. */
    int start() {
        return start;
    }

    /** Returns the index after the last token. */
    int position() {
        return at;
    }

    /** Returns a word in upper case, a parameter, any other token's first character, or null at the end. */
    String next() {
        skipSpace();
        if (at == sql.length()) {
            return null;
        }
        start = at;
        char first = sql.charAt(at++);
        switch (first) {
            case '\'', '"', '`' -> skipPast(String.valueOf(first));
            case '[' -> skipPast("]");
            case '?' -> {
                while (at < sql.length() && at - start <= PARAMETER_DIGITS_MAX && isDigit(sql.charAt(at))) {
                    at++;
                }
                return sql.substring(start, at);
            }
            case ':', '@', '$' -> {
                Matcher port = REMOTE_PORT.matcher(sql).region(start, sql.length());
                if (!port.lookingAt()) {
                    return word();
                }
                at = port.end();
            }
            default -> {
                if (isInWord(first)) {
                    return upperCase(word());
                }
            }
        }
        return String.valueOf(first);
    }

    private String word() {
        while (at < sql.length() && isInWord(sql.charAt(at))) {
            at++;
        }
        return sql.substring(start, at);
    }

    /** Only letters of ASCII, so that no other name becomes a keyword. */
    private static String upperCase(String word) {
        char[] letters = word.toCharArray();
        for (int i = 0; i < letters.length; i++) {
            if (letters[i] >= 'a' && letters[i] <= 'z') {
                letters[i] = Character.toUpperCase(letters[i]);
            }
        }
        return new String(letters);
    }

    private void skipSpace() {
        while (at < sql.length()) {
            if (" \t\n\r\f\uFEFF".indexOf(sql.charAt(at)) >= 0) {
                at++;
            } else if (sql.startsWith("--", at)) {
                skipPast("\n");
            } else if (sql.startsWith("/*", at)) {
                at += 2;
                skipPast("*/");
            } else {
                return;
            }
        }
    }

    private void skipPast(String end) {
        int found = sql.indexOf(end, at);
        at = found < 0 ? sql.length() : found + end.length();
    }

    private static boolean isDigit(char c) {
        return c >= '0' && c <= '9';
    }

    private static boolean isInWord(char c) {
        return c > Byte.MAX_VALUE || Character.isLetterOrDigit(c) || c == '_' || c == '$';
    }
}

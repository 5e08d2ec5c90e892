package org.grizzlydb.jdbc;

import java.net.URI;
import java.net.URISyntaxException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** What a URL and its properties say. Pure. No error quotes a value, because a misplaced token could be in it. */
final class Settings {
    static final String PREFIX = "jdbc:grizzly:";
    static final String READ_COMMITTED_PATH = "/read-committed";
    static final List<String> OPTIONS = List.of("user", "password", "timeout", "tls", "ca_file", "cert_file",
            "key_file", "date_class", "date_precision", "date_string_format");

    private static final String EXAMPLE = "jdbc:grizzly://a:8080,b:8080/?ca_file=ca.pem";
    private static final Pattern URL = Pattern.compile(PREFIX + "//([^/?#@]+)((?:/[\\w.~/-]*)?)(?:\\?(.*))?");
    private static final Pattern KIND_PATH = Pattern.compile("(.*?)(/parallel|/read-committed|/concurrent|)/*$");
    private static final int DEFAULT_PORT = 8080;
    private static final int PORT_MAX = 65535;
    private static final int TIMEOUT_S_MAX = 86400;

    /** The name of an IPv6 address has its brackets. */
    record Host(String name, int port) {
        @Override
        public String toString() { return name + ":" + port; }
    }

    final List<Host> hosts = new ArrayList<>();
    /** The part of the path that a reverse proxy may need. */
    final String rootPath;
    /** The part that selects the kind of transactions. It is empty for the default kind. */
    final String kindPath;
    final String urlWithoutToken;
    final String token;
    final long timeoutMs;
    final boolean usesTls;
    final String caFile;
    final String certFile;
    final String keyFile;
    /** A CA that is trusted beside the system's, unless there is a caFile. */
    final String extraCaFile;
    final Dates dates;

    private final Map<String, String> options = new HashMap<>();

    Settings(String url, Properties properties, Map<String, String> environment) throws SQLException {
        Matcher parts = URL.matcher(url);
        if (!parts.matches()) {
            throw invalid("the URL must look like " + EXAMPLE + ", with the token as the password of the connection");
        }
        for (String host : parts.group(1).split(",", -1)) {
            hosts.add(parseHost(host.strip()));
        }
        refuseOtherClusters(environment.getOrDefault("GRIZZLY_TEMPORARY_URLS", ""));
        rootPath = KIND_PATH.matcher(parts.group(2)).replaceFirst("$1");
        kindPath = KIND_PATH.matcher(parts.group(2)).replaceFirst("$2");
        urlWithoutToken = url.replaceAll("(?<=[?&])password=[^&]*(&|$)", "").replaceFirst("[?&]$", "");
        takeProperties(properties);
        takeQuery(parts.group(3) == null ? "" : parts.group(3));

        token = options.getOrDefault("password", environment.getOrDefault("GRIZZLY_TOKEN", "")).strip();
        if (!token.matches("[!-~]+")) {
            throw Errors.create("the token is missing, or has spaces or characters outside ASCII: pass it as the "
                    + "password, or set GRIZZLY_TOKEN", "28000");
        }
        timeoutMs = parseTimeoutMs(options.getOrDefault("timeout", "30"));
        caFile = options.get("ca_file");
        certFile = options.get("cert_file");
        keyFile = options.get("key_file");
        extraCaFile = environment.getOrDefault("GRIZZLY_CA_FILE", "");
        usesTls = decideTls();
        try {
            dates = new Dates(choice("date_class", "integer", "text", "real"),
                    choice("date_precision", "milliseconds", "seconds"), options.get("date_string_format"));
        } catch (IllegalArgumentException e) {
            throw invalid("the option date_string_format is invalid: " + e.getMessage());
        }
    }

    static SQLException invalid(String message) {
        return Errors.create(message, "08001");
    }

    private static Host parseHost(String text) throws SQLException {
        Matcher host = Pattern.compile("(\\[[\\p{XDigit}:.]+]|[\\w.-]+)(?::(\\d{1,5}))?").matcher(text);
        int port = host.matches() && host.group(2) != null ? Integer.parseInt(host.group(2)) : DEFAULT_PORT;
        if (!host.matches() || port == 0 || port > PORT_MAX) {
            throw invalid("the URL has an invalid host or port: it must look like " + EXAMPLE);
        }
        return new Host(host.group(1), port);
    }

    /** Keeps a command that runs on a temporary cluster from reaching production through a URL of its own. */
    private void refuseOtherClusters(String temporaryUrls) throws SQLException {
        if (temporaryUrls.isEmpty()) {
            return;
        }
        List<Host> others = new ArrayList<>(hosts);
        for (String url : temporaryUrls.split(",")) {
            try {
                URI allowed = new URI(url.strip());
                others.removeAll(Set.of(new Host(allowed.getHost(), allowed.getPort())));
            } catch (URISyntaxException e) {
                throw invalid("GRIZZLY_TEMPORARY_URLS has an invalid URL");
            }
        }
        if (!others.isEmpty()) {
            throw invalid(others.get(0) + " is refused, because this program runs under `grizzly-supervisor "
                    + "temporary`: take the address from GRIZZLY_URL, or unset GRIZZLY_TEMPORARY_URLS");
        }
    }

    /** Tools pass properties of their own. But whoever sets another driver's option for TLS must not get clear text. */
    private void takeProperties(Properties properties) throws SQLException {
        Set<Object> names = new HashSet<>(properties.keySet());
        names.addAll(properties.stringPropertyNames());
        for (Object key : names) {
            String name = key.toString();
            String value = properties.getOrDefault(key, properties.getProperty(name)).toString();
            if (name.toLowerCase(Locale.ROOT).matches("(use)?ssl.*")) {
                throw invalid("the property " + name + " is unknown: use tls or ca_file");
            }
            if (OPTIONS.contains(name) && !value.isEmpty()) {
                options.put(name, value);
            }
        }
    }

    private void takeQuery(String query) throws SQLException {
        for (String option : query.isEmpty() ? new String[0] : query.split("&")) {
            String[] pair = option.split("=", 2);
            if (pair.length < 2 || !OPTIONS.contains(pair[0])) {
                throw invalid("the URL has an unknown option; it may have " + String.join(", ", OPTIONS));
            }
            try {
                options.put(pair[0], URLDecoder.decode(pair[1].replace("+", "%2B"), StandardCharsets.UTF_8));
            } catch (IllegalArgumentException e) {
                throw invalid("the URL's option " + pair[0] + " has a % that begins no escape; write %25");
            }
        }
    }

    private static long parseTimeoutMs(String seconds) throws SQLException {
        double value = seconds.matches("\\d+(\\.\\d+)?") ? Double.parseDouble(seconds) : 0;
        if (value <= 0 || value > TIMEOUT_S_MAX) {
            throw invalid("the timeout must be above 0 and at most " + TIMEOUT_S_MAX + " seconds");
        }
        return (long) Math.ceil(value * 1000);
    }

    /** Any option for TLS turns it on. */
    private boolean decideTls() throws SQLException {
        if ((certFile == null) != (keyFile == null)) {
            throw invalid("cert_file and key_file need each other");
        }
        boolean hasFiles = caFile != null || certFile != null;
        boolean isOn = options.containsKey("tls") ? choice("tls", "true", "false").equals("true") : hasFiles;
        if (hasFiles && !isOn) {
            throw invalid("options for TLS are set, but tls is false");
        }
        return isOn;
    }

    /** The first value is the default. */
    private String choice(String name, String... values) throws SQLException {
        String value = options.getOrDefault(name, values[0]).toLowerCase(Locale.ROOT);
        if (!List.of(values).contains(value)) {
            throw invalid("the option " + name + " must be one of " + String.join(", ", values));
        }
        return value;
    }
}

package org.grizzlydb.jdbc;

import java.sql.Connection;
import java.sql.Driver;
import java.sql.DriverManager;
import java.sql.DriverPropertyInfo;
import java.sql.SQLException;
import java.util.Objects;
import java.util.Properties;
import java.util.logging.Logger;

/** The driver for URLs such as {@code jdbc:grizzly://host:8080/}. The password is the token. */
public final class GrizzlyDriver implements Driver {
    /** The jar's manifest has it, unless a program has repacked the classes. */
    static final String VERSION = Objects.toString(GrizzlyDriver.class.getPackage().getImplementationVersion(), "0.0");
    static final int MAJOR_VERSION = versionPart(0);
    static final int MINOR_VERSION = versionPart(1);
    static final Logger LOGGER = Logger.getLogger(GrizzlyDriver.class.getPackageName());

    static {
        try {
            DriverManager.registerDriver(new GrizzlyDriver());
        } catch (SQLException e) {
            throw new ExceptionInInitializerError(e);
        }
    }

    /** DriverManager finds the driver by itself, so few programs call this. */
    public GrizzlyDriver() {
    }

    private static int versionPart(int index) {
        String[] parts = VERSION.split("\\.");
        return index < parts.length && parts[index].matches("\\d{1,9}") ? Integer.parseInt(parts[index]) : 0;
    }

    @Override
    public Connection connect(String url, Properties properties) throws SQLException {
        return acceptsURL(url) ? GrizzlyConnection.open(url, properties, DriverManager.getLoginTimeout()) : null;
    }

    @Override
    public boolean acceptsURL(String url) throws SQLException {
        if (url == null) {
            throw Settings.invalid("the URL is missing");
        }
        return url.startsWith(Settings.PREFIX);
    }

    @Override
    public DriverPropertyInfo[] getPropertyInfo(String url, Properties properties) {
        return Settings.OPTIONS.stream()
                .map(name -> new DriverPropertyInfo(name, properties == null ? null : properties.getProperty(name)))
                .toArray(DriverPropertyInfo[]::new);
    }

    @Override public int getMajorVersion() { return MAJOR_VERSION; }
    @Override public int getMinorVersion() { return MINOR_VERSION; }
    @Override public boolean jdbcCompliant() { return false; }
    @Override public Logger getParentLogger() { return LOGGER; }
}

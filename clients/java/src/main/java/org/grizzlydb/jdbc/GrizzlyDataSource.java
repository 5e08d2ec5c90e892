package org.grizzlydb.jdbc;

import java.io.PrintWriter;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Objects;
import java.util.Properties;
import java.util.logging.Logger;
import javax.sql.DataSource;

/** Opens a new connection for each call. All options go into the URL, and the password is the token. */
public final class GrizzlyDataSource implements DataSource, Unwrappable {
    private String url;
    private String user;
    private String password;
    private int loginTimeout;
    private PrintWriter logWriter;

    /** It needs {@link #setUrl} before its first connection. */
    public GrizzlyDataSource() {
    }

    @Override
    public Connection getConnection() throws SQLException {
        return getConnection(user, password);
    }

    @Override
    public Connection getConnection(String ignoredUser, String token) throws SQLException {
        Properties properties = new Properties();
        properties.setProperty("password", Objects.toString(token, ""));
        return GrizzlyConnection.open(Objects.toString(url, ""), properties, loginTimeout);
    }

    public String getUrl() { return url; }
    public void setUrl(String url) { this.url = url; }
    public String getUser() { return user; }
    public void setUser(String user) { this.user = user; }
    public void setPassword(String password) { this.password = password; }
    @Override public int getLoginTimeout() { return loginTimeout; }
    @Override public void setLoginTimeout(int seconds) { loginTimeout = seconds; }
    @Override public PrintWriter getLogWriter() { return logWriter; }
    @Override public void setLogWriter(PrintWriter writer) { logWriter = writer; }
    @Override public Logger getParentLogger() { return GrizzlyDriver.LOGGER; }
}

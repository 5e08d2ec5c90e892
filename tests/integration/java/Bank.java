import static org.junit.Assert.assertEquals;

import com.zaxxer.hikari.HikariDataSource;
import java.nio.charset.StandardCharsets;
import java.sql.PreparedStatement;
import java.sql.Statement;
import java.sql.Timestamp;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import org.springframework.core.io.ByteArrayResource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.init.ResourceDatabasePopulator;
import org.springframework.jdbc.support.GeneratedKeyHolder;
import org.springframework.jdbc.support.KeyHolder;
import org.springframework.transaction.support.TransactionTemplate;

/** A small Spring application on HikariCP. It catches no exception, and writes balances that it has read before. */
public final class Bank implements AutoCloseable {
    private static final int ACCOUNTS = 3;
    private static final int THREADS = 4;
    private static final String MIGRATION = """
        -- A payment adds its amount to one account.
        CREATE TABLE account(id INTEGER PRIMARY KEY, owner TEXT NOT NULL UNIQUE, balance INTEGER NOT NULL DEFAULT 0);
        CREATE TABLE payment(id INTEGER PRIMARY KEY, account INTEGER NOT NULL REFERENCES account, amount INTEGER);
        ALTER TABLE payment ADD COLUMN at TIMESTAMP;
        CREATE INDEX payment_account ON payment(account);
        INSERT INTO account(owner) VALUES ('Ann'), ('Bo; Jr.'), ('Cy');
        """;

    final HikariDataSource pool = new HikariDataSource();
    final JdbcTemplate jdbc = new JdbcTemplate(pool);
    final DataSourceTransactionManager manager = new DataSourceTransactionManager(pool);
    private final Map<Long, Integer> amountsByKey = new ConcurrentHashMap<>();

    Bank() {
        pool.setJdbcUrl(Database.URL);
        pool.setPassword(Database.TOKEN);
        pool.setMaximumPoolSize(THREADS + 1);
    }

    void migrate() {
        new ResourceDatabasePopulator(new ByteArrayResource(MIGRATION.getBytes(StandardCharsets.UTF_8))).execute(pool);
    }

    /** Returns the payment's generated key. */
    long record(int account, int amount) {
        KeyHolder keys = new GeneratedKeyHolder();
        jdbc.update(db -> {
            PreparedStatement insert = db.prepareStatement(
                "INSERT INTO payment(account, amount, at) VALUES (?, ?, ?)", Statement.RETURN_GENERATED_KEYS);
            insert.setInt(1, account);
            insert.setInt(2, amount);
            insert.setTimestamp(3, new Timestamp(System.currentTimeMillis()));
            return insert;
        }, keys);
        return keys.getKey().longValue();
    }

    private boolean pay(Runnable pause) {
        int account = 1 + ThreadLocalRandom.current().nextInt(ACCOUNTS);
        int amount = 1 + ThreadLocalRandom.current().nextInt(1000);
        long key = new TransactionTemplate(manager).execute(status -> {
            long balance = jdbc.queryForObject("SELECT balance FROM account WHERE id = ?", Long.class, account);
            long payment = record(account, amount);
            pause.run();
            assertEquals(1, jdbc.update("UPDATE account SET balance = ? WHERE id = ?", balance + amount, account));
            return payment;
        });
        assertEquals("an earlier payment has the same key", null, amountsByKey.put(key, amount));
        return true;
    }

    private void checkBooks() {
        Map<Long, Integer> stored = new TreeMap<>();
        jdbc.query("SELECT id, amount FROM payment", row -> {
            stored.put(row.getLong("id"), row.getInt("amount"));
        });
        assertEquals(new TreeMap<>(amountsByKey), stored);
        assertEquals(List.of(), jdbc.queryForList(
            "SELECT * FROM account a WHERE balance <> (SELECT total(amount) FROM payment WHERE account = a.id)"));
    }

    @Override
    public void close() {
        pool.close();
    }

    public static void main(String[] arguments) throws Exception {
        try (Bank bank = new Bank()) {
            bank.migrate();
            new Load().run(bank::pay, Collections.nCopies(THREADS, bank::pay));
            bank.checkBooks();
        }
    }
}

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;

import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import org.junit.AfterClass;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Test;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.DataIntegrityViolationException;
import org.springframework.jdbc.BadSqlGrammarException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.core.namedparam.NamedParameterJdbcTemplate;
import org.springframework.jdbc.core.simple.SimpleJdbcInsert;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

/** Spring's JDBC support works on a pool of the driver's connections. */
public final class SpringTest {
    private static final Bank BANK = new Bank();
    private static final String INSERT = "INSERT INTO payment(id, account, amount) VALUES (?, 1, ?)";

    private final JdbcTemplate jdbc = BANK.jdbc;
    private final TransactionTemplate transaction = new TransactionTemplate(BANK.manager);

    @BeforeClass
    public static void migrate() {
        BANK.migrate();
    }

    @AfterClass
    public static void close() {
        BANK.close();
    }

    @Before
    public void deletePayments() {
        jdbc.update("DELETE FROM payment");
    }

    private List<Integer> amounts() {
        return jdbc.queryForList("SELECT amount FROM payment ORDER BY id", Integer.class);
    }

    private Class<?> errorOf(String sql) {
        return assertThrows(DataAccessException.class, () -> jdbc.update(sql)).getClass();
    }

    /** Spring 6 makes a DuplicateKeyException of this SQLSTATE. Debian's Spring 4 throws only its superclass. */
    private static void assertDuplicateKey(Runnable write) {
        Throwable cause = assertThrows(DataIntegrityViolationException.class, write::run).getCause();
        assertEquals("23505", ((SQLException) cause).getSQLState());
    }

    @Test
    public void errorsAreTranslated() {
        assertDuplicateKey(() -> jdbc.update("INSERT INTO account(owner) VALUES ('Ann')"));
        assertDuplicateKey(() -> jdbc.update("INSERT INTO account(id, owner) VALUES (1, 'Di')"));
        assertEquals(DataIntegrityViolationException.class, errorOf("INSERT INTO account(owner) VALUES (NULL)"));
        assertEquals(BadSqlGrammarException.class, errorOf("DELETE FROM nothing"));
        assertEquals(BadSqlGrammarException.class, errorOf("DELETE account"));
    }

    @Test
    public void aFailedNestedTransactionUndoesOnlyItsOwnWrites() {
        TransactionTemplate nested = new TransactionTemplate(BANK.manager);
        nested.setPropagationBehavior(TransactionDefinition.PROPAGATION_NESTED);
        transaction.execute(outer -> {
            nested.execute(inner -> jdbc.update(INSERT, 1, 10));
            assertDuplicateKey(() -> nested.execute(inner -> jdbc.update(INSERT, 2, 20) + jdbc.update(INSERT, 1, 30)));
            return jdbc.update(INSERT, 3, 40);
        });
        assertEquals(List.of(10, 40), amounts());
    }

    @Test
    public void aRollbackUndoesANestedTransactionThatCameFirst() {
        TransactionTemplate nested = new TransactionTemplate(BANK.manager);
        nested.setPropagationBehavior(TransactionDefinition.PROPAGATION_NESTED);
        transaction.execute(outer -> {
            outer.setRollbackOnly();
            return nested.execute(inner -> jdbc.update(INSERT, 1, 10));
        });
        assertEquals(List.of(), amounts());
    }

    @Test
    public void aReadOnlyTransactionRefusesWritesAndLeavesItsConnectionWritable() {
        transaction.setReadOnly(true);
        assertEquals(List.of(), transaction.execute(status -> amounts()));
        assertThrows(DataAccessException.class, () -> transaction.execute(status -> jdbc.update(INSERT, 1, 10)));
        jdbc.update(INSERT, 2, 20);
        assertEquals(List.of(20), amounts());
    }

    @Test
    public void eachIsolationLevelCommits() {
        for (int level : List.of(TransactionDefinition.ISOLATION_READ_COMMITTED,
                TransactionDefinition.ISOLATION_REPEATABLE_READ, TransactionDefinition.ISOLATION_SERIALIZABLE)) {
            transaction.setIsolationLevel(level);
            transaction.execute(status -> jdbc.update(INSERT, level, level));
        }
        assertEquals(List.of(2, 4, 8), amounts());
    }

    @Test
    public void generatedKeysAreReturned() {
        jdbc.update(INSERT, 41, 10);
        assertEquals(42, BANK.record(1, 20));
        SimpleJdbcInsert insert = new SimpleJdbcInsert(jdbc).withTableName("payment").usingGeneratedKeyColumns("id");
        assertEquals(43, insert.executeAndReturnKey(Map.of("account", 1, "amount", 30)).intValue());
        assertEquals(List.of(10, 20, 30), amounts());
    }

    @Test
    public void batchesReturnTheirCounts() {
        assertArrayEquals(new int[] {1, 1},
            jdbc.batchUpdate(INSERT, List.of(new Object[] {1, 10}, new Object[] {2, null})));
        assertArrayEquals(new int[] {2, 0},
            jdbc.batchUpdate("UPDATE payment SET amount = id", "DELETE FROM payment WHERE id = 3"));
        assertEquals(List.of(1, 2), amounts());
    }

    @Test
    public void aFailedBatchRollsItsTransactionBack() {
        List<Object[]> rows = List.of(new Object[] {1, 10}, new Object[] {1, 20}, new Object[] {2, 30});
        assertDuplicateKey(() -> transaction.execute(status -> jdbc.batchUpdate(INSERT, rows)));
        assertEquals(List.of(), amounts());
    }

    @Test
    public void namedParametersAndRowsAsMapsWork() {
        assertEquals(List.of(Map.of("id", 1, "owner", "Ann"), Map.of("id", 3, "owner", "Cy")),
            new NamedParameterJdbcTemplate(jdbc).queryForList(
                "SELECT id, owner FROM account WHERE id IN (:ids) ORDER BY id", Map.of("ids", List.of(1, 3))));
    }
}

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.Set;

/** The idioms in plain SQL, with the JDBC driver. */
record WithJdbc(Connection db) {
    private static final Set<String> SINGLE_WRITES = Set.of("add", "enqueue");

    Object perform(Serve.Message task, Runnable hold) throws SQLException {
        if (SINGLE_WRITES.contains(task.action)) {
            db.setAutoCommit(true);
            return task.action.equals("add") ? add(task) : enqueue(task);
        }
        db.setAutoCommit(false);
        try {
            Object result = switch (task.action) {
                case "deposit" -> deposit(task, hold);
                case "book" -> book(task, hold);
                case "get_or_create" -> getOrCreate(task, hold);
                case "work" -> work(task, hold);
                case "read" -> read(task, hold);
                default -> throw new IllegalArgumentException(task.action);
            };
            db.commit();
            return result;
        } catch (SQLException error) {
            db.rollback();
            throw error;
        }
    }

    /** Returns the first row, or null. */
    private long[] run(String sql, Object... parameters) throws SQLException {
        try (PreparedStatement statement = db.prepareStatement(sql)) {
            for (int i = 0; i < parameters.length; i++) {
                statement.setObject(i + 1, parameters[i]);
            }
            ResultSet rows = statement.execute() ? statement.getResultSet() : null;
            if (rows == null || !rows.next()) {
                return null;
            }
            long[] row = new long[rows.getMetaData().getColumnCount()];
            for (int i = 0; i < row.length; i++) {
                row[i] = rows.getLong(i + 1);
            }
            return row;
        }
    }

    private long balance(Serve.Message task) throws SQLException {
        return run("SELECT balance FROM account WHERE id = ?", task.key)[0];
    }

    private Object add(Serve.Message task) throws SQLException {
        return run("UPDATE account SET balance = balance + ? WHERE id = ?", task.mark, task.key);
    }

    private Object enqueue(Serve.Message task) throws SQLException {
        return run("INSERT INTO job(topic, mail, state, mark) VALUES (?, ?, 'new', ?) ON CONFLICT DO NOTHING",
            task.topic, task.mail, task.mark);
    }

    private Object deposit(Serve.Message task, Runnable hold) throws SQLException {
        run("SELECT id FROM account WHERE id = ? FOR UPDATE", task.key);
        long balance = balance(task);
        hold.run();
        return run("UPDATE account SET balance = ? WHERE id = ?", balance + task.mark, task.key);
    }

    private Object book(Serve.Message task, Runnable hold) throws SQLException {
        long seats = run("SELECT * FROM event WHERE id = ? FOR UPDATE", task.key)[1];
        long sold = run("SELECT count(*) FROM ticket WHERE event_id = ?", task.key)[0];
        hold.run();
        if (sold >= seats) {
            return null;
        }
        run("INSERT INTO ticket(event_id, seat, mark) VALUES (?, ?, ?)", task.key, sold, task.mark);
        return sold;
    }

    private Object getOrCreate(Serve.Message task, Runnable hold) throws SQLException {
        String find = "SELECT id, mark FROM tag WHERE name = ?";
        long[] tag = run(find, task.key);
        if (tag == null) {
            tag = run("INSERT INTO tag(name, mark) VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING id, mark",
                task.key, task.mark);
        }
        if (tag == null) {
            tag = run(find, task.key);
        }
        hold.run();
        return tag;
    }

    private Object work(Serve.Message task, Runnable hold) throws SQLException {
        run("UPDATE job SET state = 'done' WHERE id = ?", task.key);
        long balance = balance(task);
        hold.run();
        return run("UPDATE job SET seen = ? WHERE id = ?", balance, task.key);
    }

    private Object read(Serve.Message task, Runnable hold) throws SQLException {
        if (task.writes) {
            run("INSERT INTO note(topic, mark) VALUES (?, ?)", task.key, task.mark);
        } else {
            balance(task);
        }
        hold.run();
        return run("SELECT a.* FROM post p JOIN account a ON a.id = p.account_id WHERE p.topic = ? LIMIT 1", task.key);
    }
}

import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** Runs the tasks of tests/chaos/invariants.py in threads. tests/chaos/client_processes.py describes the messages. */
public final class Serve {
    private static final Gson JSON = new Gson();

    /** A task, or the release of one. */
    static final class Message {
        Integer release;
        int id;
        String client;
        String action;
        long key;
        long mark;
        boolean holds;
        boolean writes;
        String topic;
        String mail;
    }

    private final Map<?, ?> urls;
    private final ThreadLocal<Map<String, WithJdbc>> clients = ThreadLocal.withInitial(HashMap::new);

    private Serve(Map<?, ?> urls) {
        this.urls = urls;
    }

    /** Each thread keeps its connections through all faults. */
    private WithJdbc client(String name) throws SQLException {
        if (!clients.get().containsKey(name)) {
            String url = urls.get(name).toString().replace("http://", "jdbc:grizzly://");
            clients.get().put(name, new WithJdbc(DriverManager.getConnection(url, "", System.getenv("GRIZZLY_TOKEN"))));
        }
        return clients.get().get(name);
    }

    private static void tell(Message task, String event, String field, Object value) {
        Map<String, Object> message = new HashMap<>(Map.of("id", task.id, "event", event));
        message.put(field, value);
        System.out.println(JSON.toJson(message));
    }

    private void run(Message task, CompletableFuture<Void> release) {
        Runnable hold = () -> {
            if (task.holds) {
                tell(task, "held", "value", null);
                release.join();
            }
        };
        try {
            tell(task, "ok", "value", client(task.client).perform(task, hold));
        } catch (SQLException error) {
            String state = error.getSQLState();
            tell(task, "08007".equals(state) ? "info" : "fail", "error", "SQLSTATE " + state + ": " + error);
        } catch (RuntimeException error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    public static void main(String[] arguments) throws IOException {
        Serve server = new Serve(JSON.fromJson(arguments[0], Map.class));
        Map<Integer, CompletableFuture<Void>> releases = new HashMap<>();
        ExecutorService threads = Executors.newCachedThreadPool();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        System.out.println(JSON.toJson(Map.of("event", "ready")));
        input.lines().map(line -> JSON.fromJson(line, Message.class)).forEach(message -> {
            if (message.release != null) {
                releases.remove(message.release).complete(null);
            } else {
                CompletableFuture<Void> release = releases.computeIfAbsent(message.id, id -> new CompletableFuture<>());
                threads.execute(() -> server.run(message, release));
            }
        });
        System.exit(0);
    }
}

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;

/**
 * Repeats transactions in threads while a scenario kills masters. Each line of the input is a command:
 * a number waits for so many more commits and prints "done", and "hold" runs one more transaction, which prints "held"
 * in its middle and continues after the next line. Any exception ends the program.
 */
final class Load {
    /** One thread's work. It calls the pause in its middle, and returns whether it has committed. */
    interface Transaction {
        boolean run(Runnable pause) throws Exception;
    }

    private final BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    private final Semaphore commits = new Semaphore(0);
    private volatile boolean isOver;

    /** Returns when the input and all threads have ended. */
    void run(Transaction held, List<Transaction> repeated) throws Exception {
        List<Thread> threads = new ArrayList<>();
        repeated.forEach(transaction -> threads.add(new Thread(() -> repeat(transaction))));
        threads.forEach(Thread::start);
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            if (line.equals("hold")) {
                System.out.println(runOrExit(held, this::pause) ? "committed" : "failed");
            } else {
                commits.drainPermits();
                commits.acquire(Integer.parseInt(line));
                System.out.println("done");
            }
        }
        isOver = true;
        for (Thread thread : threads) {
            thread.join();
        }
    }

    private void repeat(Transaction transaction) {
        while (!isOver) {
            commits.release(runOrExit(transaction, () -> { }) ? 1 : 0);
        }
    }

    /** If the exception closed the program's connections first, the other threads' errors would hide it. */
    private static boolean runOrExit(Transaction transaction, Runnable pause) {
        try {
            return transaction.run(pause);
        } catch (Exception | AssertionError error) {
            error.printStackTrace();
            System.exit(1);
            return false;
        }
    }

    private void pause() {
        System.out.println("held");
        try {
            input.readLine();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}

import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.*;

/** The Java clients of the benchmark `sick`. traffic.ts describes the arguments and the commands. */
public class SteadyLoad {
  static final Queue<String> operations = new ConcurrentLinkedQueue<>();
  static KafkaProducer<String, String> producer;
  static KafkaConsumer<String, String> consumer;
  static String topic;
  static int partitions, sends, commits;
  static long startNanos;
  static volatile boolean isRunning;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    topic = args[1];
    partitions = Integer.parseInt(args[2]);
    producer = new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer());
    consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", args[0], "group.id", args[3]), new StringDeserializer(), new StringDeserializer());
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      var words = line.split(" ");
      operations.clear();
      startNanos = System.nanoTime();
      isRunning = true;
      var threads = List.of(new Thread(() -> send(1000 / Double.parseDouble(words[1]))), new Thread(() -> commit(1000 / Double.parseDouble(words[2]))));
      threads.forEach(Thread::start);
      System.out.println("started");
      input.readLine();
      isRunning = false;
      for (var thread : threads) thread.join();
      System.out.println(operations);
    }
    Runtime.getRuntime().halt(0);
  }

  static void send(double intervalMs) {
    for (int count = 0; isRunning; count++) {
      double dueMs = count * intervalMs;
      int number = sends++;
      sleepUntil(dueMs);
      var record = new ProducerRecord<String, String>(topic, number % partitions, null, String.format(Locale.ROOT, "%200d", number));
      producer.send(record, (metadata, error) -> report("send", number, dueMs, error != null));
    }
    producer.flush();
  }

  static void commit(double intervalMs) {
    while (isRunning) {
      double atMs = nowMs();
      int number = ++commits;
      boolean hasFailed = false;
      while (!tryCommit(number)) {
        hasFailed = true;
        sleepUntil(nowMs() + 100);
      }
      report("commit", number, atMs, hasFailed);
      sleepUntil(atMs + intervalMs);
    }
  }

  static boolean tryCommit(int offset) {
    try {
      consumer.commitSync(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(offset)));
      return true;
    } catch (RetriableException error) {
      System.err.println("Java: " + error);
      return false;
    }
  }

  static void report(String kind, int number, double atMs, boolean hasFailed) {
    operations.add("{\"kind\":\"%s\",\"number\":%s,\"atMs\":%s,\"waitMs\":%s,\"hasFailed\":%s}".formatted(kind, number, atMs, nowMs() - atMs, hasFailed));
  }

  static double nowMs() {
    return (System.nanoTime() - startNanos) / 1e6;
  }

  static void sleepUntil(double ms) {
    while (nowMs() < ms) java.util.concurrent.locks.LockSupport.parkNanos((long) ((ms - nowMs()) * 1e6));
  }
}

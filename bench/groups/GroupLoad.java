import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.*;

/**
 * Groups of Kafka's own clients. Reads lines of `COMMAND BOOTSTRAP NAME ARGUMENT...` and prints a number for each.
 * A failed check ends the process.
 */
public class GroupLoad {
  static final Duration TIMEOUT = Duration.ofSeconds(180);
  static final Map<String, Group> groups = new HashMap<>();

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) System.out.println(execute(line.split(" ")));
    Runtime.getRuntime().halt(0);
  }

  static double execute(String[] words) throws Exception {
    String bootstrap = words[1], name = words[2], key = bootstrap + "/" + name;
    int[] numbers = Arrays.stream(words).skip(3).mapToInt(Integer::parseInt).toArray();
    long start = System.nanoTime();
    switch (words[0]) {
      case "topic" -> createTopic(bootstrap, name, numbers[0]);
      case "members" -> groups.put(key, new Members(bootstrap, name, numbers[0], numbers[1]));
      case "workers" -> groups.put(key, new Workers(bootstrap, name, numbers[0], numbers[1]));
      case "fill" -> { return ((Workers) groups.get(key)).fill(numbers[0]); }
      case "run" -> groups.get(key).run();
      case "verify" -> { return groups.get(key).verify(); }
      case "close" -> groups.remove(key).close();
      default -> throw new IllegalArgumentException("unknown command " + words[0]);
    }
    return (System.nanoTime() - start) / 1e9;
  }

  /** Returns when every partition has a leader that responds. */
  static void createTopic(String bootstrap, String name, int partitions) throws Exception {
    try (var admin = Admin.create(Map.of("bootstrap.servers", bootstrap, "default.api.timeout.ms", (int) TIMEOUT.toMillis()))) {
      admin.createTopics(List.of(new NewTopic(name, partitions, (short) 1))).all().get();
      var fromStart = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
      admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), List.of(fromStart))).all().get();
      Map<TopicPartition, OffsetSpec> ends = new HashMap<>();
      for (int i = 0; i < partitions; i++) ends.put(new TopicPartition(name, i), OffsetSpec.latest());
      until("the partitions have leaders", () -> admin.listOffsets(ends).all().toCompletionStage().handle((ok, error) -> error == null).toCompletableFuture().join());
    }
  }

  /** Clients with one thread each. */
  abstract static class Group {
    final List<Thread> threads = new ArrayList<>();
    final List<Runnable> wakeups = new ArrayList<>();

    /** The part that is measured. */
    abstract void run() throws Exception;

    /** Checks the outcome of `run`, and returns a count of requests. */
    abstract double verify() throws Exception;

    void addThread(Runnable poll, Runnable wakeup, Runnable close) {
      wakeups.add(wakeup);
      threads.add(new Thread(() -> {
        try {
          while (true) poll.run();
        } catch (WakeupException closing) {
          close.run();
        }
      }));
    }

    void close() throws Exception {
      wakeups.forEach(Runnable::run);
      for (Thread thread : threads) thread.join();
    }
  }

  /** A new consumer group, whose members all start at once. It has settled when each owns an equal share. */
  static class Members extends Group {
    final String bootstrap, id;
    final List<KafkaConsumer<byte[], byte[]>> consumers = new ArrayList<>();
    final Map<TopicPartition, Integer> owners = new HashMap<>();
    final int[] owned;
    final int share;

    Members(String bootstrap, String topic, int count, int partitions) {
      this.bootstrap = bootstrap;
      // The consumers log their group id, which thereby tells the broker.
      id = bootstrap + "-" + UUID.randomUUID();
      owned = new int[count];
      share = partitions / count;
      for (int i = 0; i < count; i++) {
        int member = i;
        var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", bootstrap, "group.id", id, "group.protocol", "consumer",
            "client.id", "member-" + i), new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumers.add(consumer);
        var listener = new ConsumerRebalanceListener() {
          public void onPartitionsAssigned(Collection<TopicPartition> partitions) { assigned(member, partitions); }
          public void onPartitionsRevoked(Collection<TopicPartition> partitions) { revoked(member, partitions); }
        };
        var isSubscribed = new AtomicBoolean();
        addThread(() -> {
          if (!isSubscribed.getAndSet(true)) consumer.subscribe(List.of(topic), listener);
          // Hundreds of consumers that wait inside poll during a rebalance use all cores, and starve the broker.
          consumer.poll(Duration.ZERO);
          java.util.concurrent.locks.LockSupport.parkNanos(200_000_000);
        }, consumer::wakeup, consumer::close);
      }
    }

    /** A member that was removed for its silence learns of it only later, so an overlap is reported and is not a failure. */
    synchronized void assigned(int member, Collection<TopicPartition> partitions) {
      for (var partition : partitions) {
        Integer previous = owners.put(partition, member);
        if (previous != null) System.err.printf("%s: member %d got %s before member %d gave it up%n", bootstrap, member, partition, previous);
      }
      owned[member] += partitions.size();
    }

    synchronized void revoked(int member, Collection<TopicPartition> partitions) {
      for (var partition : partitions) owners.remove(partition, member);
      owned[member] -= partitions.size();
    }

    synchronized boolean isSettled() { return owners.size() == share * owned.length && Arrays.stream(owned).allMatch(count -> count == share); }

    void run() {
      threads.forEach(Thread::start);
      until("the group has settled", this::isSettled);
    }

    /** The coordinator must agree with the members. Returns their heartbeats. */
    double verify() throws Exception {
      double heartbeats = consumers.stream().mapToDouble(consumer -> metric(consumer.metrics(), "heartbeat-total")).sum();
      Map<TopicPartition, Integer> described = new HashMap<>();
      try (var admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
        for (var member : admin.describeConsumerGroups(List.of(id)).all().get().get(id).members())
          for (var partition : member.assignment().topicPartitions())
            check(described.put(partition, Integer.valueOf(member.clientId().substring("member-".length()))) == null, partition + " is assigned twice");
      }
      synchronized (this) {
        check(isSettled() && described.equals(owners), "the coordinator and the members disagree on the assignment");
      }
      return heartbeats;
    }
  }

  /** A share group on one partition. Its workers stay in the group between turns, but poll only during one. */
  static class Workers extends Group {
    final String bootstrap, topic;
    final List<KafkaShareConsumer<byte[], byte[]>> consumers = new ArrayList<>();
    final BitSet confirmed = new BitSet();
    final AtomicInteger delivered = new AtomicInteger();
    volatile CompletableFuture<Void> gate = new CompletableFuture<>();
    int produced;
    double fetchesBefore;

    /** @param recordLimit the exact number of records per poll, or 0 for the client's defaults */
    Workers(String bootstrap, String topic, int count, int recordLimit) throws Exception {
      this.bootstrap = bootstrap;
      this.topic = topic;
      Map<String, Object> properties = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", topic));
      if (recordLimit > 0) properties.putAll(Map.of("share.acquire.mode", "record_limit", "max.poll.records", recordLimit));
      for (int i = 0; i < count; i++) {
        var consumer = new KafkaShareConsumer<>(properties, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumers.add(consumer);
        consumer.setAcknowledgementCommitCallback(this::acknowledged);
        consumer.subscribe(List.of(topic));
        addThread(() -> {
          gate.join();
          delivered.addAndGet(consumer.poll(Duration.ofMillis(500)).count());
        }, consumer::wakeup, consumer::close);
      }
      threads.forEach(Thread::start);
      gate.complete(null);
      until("all workers fetch", () -> consumers.stream().allMatch(consumer -> metric(consumer.metrics(), "fetch-total") > 0));
    }

    synchronized void acknowledged(Map<TopicIdPartition, Set<Long>> offsets, Exception error) {
      if (error != null) fail(error);
      for (var some : offsets.values()) for (long offset : some) confirmed.set((int) offset);
    }

    synchronized boolean isConfirmed() { return confirmed.nextClearBit(0) == produced; }

    /** Closes the gate and writes a backlog. Returns what is left of it after the polls that were under way. */
    int fill(int records) {
      gate = new CompletableFuture<>();
      var value = new byte[100];
      try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap), new ByteArraySerializer(), new ByteArraySerializer())) {
        for (int i = 0; i < records; i++) producer.send(new ProducerRecord<>(topic, value), (ok, error) -> { if (error != null) fail(error); });
      }
      produced += records;
      fetchesBefore = fetches();
      return produced - delivered.get();
    }

    /** The last acknowledgements are not timed: they are part of fetches that wait for more records. */
    void run() {
      gate.complete(null);
      until("all records are delivered", () -> delivered.get() >= produced);
    }

    /** Returns the fetches of the turn. */
    double verify() {
      double fetches = fetches() - fetchesBefore;
      until("the broker has confirmed the acknowledgement of every record", this::isConfirmed);
      check(delivered.get() == produced, delivered + " deliveries of " + produced + " records");
      return fetches;
    }

    double fetches() { return consumers.stream().mapToDouble(consumer -> metric(consumer.metrics(), "fetch-total")).sum(); }
  }

  static double metric(Map<MetricName, ? extends Metric> metrics, String name) {
    return (Double) metrics.values().stream().filter(metric -> metric.metricName().name().equals(name)).findAny().orElseThrow().metricValue();
  }

  static void until(String what, BooleanSupplier condition) {
    long end = System.nanoTime() + TIMEOUT.toNanos();
    while (!condition.getAsBoolean()) {
      check(System.nanoTime() < end, "timed out waiting until " + what);
      java.util.concurrent.locks.LockSupport.parkNanos(5_000_000);
    }
  }

  static void check(boolean isTrue, String failure) {
    if (!isTrue) fail(new IllegalStateException(failure));
  }

  /** Clients catch and log what their callbacks throw, so throwing would not end the run. */
  static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}

import java.io.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.*;

/** Kafka's Java clients with their default settings, unless a command names others. clients.ts describes the commands. Any error of a client ends the process. */
public class DefaultLoad {
  static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(120);
  static final Map<String, Load> loads = new HashMap<>();

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) System.out.println(execute(line.split(" ")));
    Runtime.getRuntime().halt(0);
  }

  static String execute(String[] words) throws Exception {
    String bootstrap = words[1], topic = words[2], key = bootstrap + "/" + topic;
    switch (words[0]) {
      case "flood" -> {
        int recordBytes = Integer.parseInt(words[3]);
        var settings = settingsIn(words, 4);
        boolean isConfirmed = settings.getOrDefault("acks", "all").equals("all");
        loads.put(key, isConfirmed ? new Flood(bootstrap, topic, recordBytes, settings) : new Unconfirmed(bootstrap, topic, recordBytes, settings));
      }
      case "tail" -> {
        int[] n = Arrays.stream(words).skip(3).limit(4).mapToInt(Integer::parseInt).toArray();
        loads.put(key, new Tail(bootstrap, topic, n[0], n[1], n[2], n[3], settingsIn(words, 7)));
      }
      case "fill" -> {
        var flood = new Flood(bootstrap, topic, Integer.parseInt(words[3]), Map.of());
        flood.send(0, Long.parseLong(words[4]));
        flood.close();
      }
      case "backlog" -> loads.put(key, new Backlog(bootstrap, topic, Double.parseDouble(words[3])));
      case "run" -> { return loads.get(key).turn(Double.parseDouble(words[3])); }
      case "close" -> loads.remove(key).close();
      default -> throw new IllegalArgumentException("unknown command " + words[0]);
    }
    return "{}";
  }

  /** A command may end with settings of its producer, as NAME=VALUE. */
  static Map<String, String> settingsIn(String[] words, int first) {
    var settings = new HashMap<String, String>();
    Arrays.stream(words).skip(first).map(word -> word.split("=")).forEach(pair -> settings.put(pair[0], pair[1]));
    return settings;
  }

  interface Load {
    /** Returns the report of one turn, as JSON. */
    String turn(double seconds) throws Exception;

    void close() throws Exception;
  }

  abstract static class Producing implements Load {
    final String topic;
    final int recordBytes;
    final KafkaProducer<byte[], byte[]> producer;
    final AtomicLong acknowledged = new AtomicLong();
    /** The times until each acknowledgement in nanoseconds, if the load measures them. */
    final Queue<Long> ackLatencies = new ConcurrentLinkedQueue<>();
    final Callback onAcknowledged = (metadata, error) -> {
      if (error != null) fail(error);
      acknowledged.incrementAndGet();
    };

    Producing(String bootstrap, String topic, int recordBytes, Map<String, String> settings) {
      this.topic = topic;
      this.recordBytes = recordBytes;
      var all = new HashMap<String, Object>(settings);
      all.put("bootstrap.servers", bootstrap);
      producer = new KafkaProducer<>(all, new ByteArraySerializer(), new ByteArraySerializer());
    }

    /** Sends records for about that long. Returns the sorted latencies in nanoseconds, if the load measures them. */
    abstract long[] run(long nanos) throws Exception;

    public String turn(double seconds) throws Exception {
      acknowledged.set(0);
      ackLatencies.clear();
      double requestsBefore = requests();
      long start = System.nanoTime();
      long[] latencies = run((long) (seconds * 1e9));
      producer.flush();
      double elapsed = (System.nanoTime() - start) / 1e9;
      long[] acks = sorted(ackLatencies);
      return String.format(Locale.ROOT, "{\"seconds\":%f,\"records\":%d,\"bytes\":%d,\"requests\":%.0f,\"p50\":%f,\"p99\":%f,\"ackP50\":%f,\"ackP99\":%f}",
          elapsed, acknowledged.get(), acknowledged.get() * recordBytes, requests() - requestsBefore,
          percentileMs(latencies, 50), percentileMs(latencies, 99), percentileMs(acks, 50), percentileMs(acks, 99));
    }

    double requests() {
      for (var metric : producer.metrics().values()) {
        var name = metric.metricName();
        if (name.group().equals("producer-metrics") && name.name().equals("request-total")) return (double) metric.metricValue();
      }
      throw new IllegalStateException("the producer has no metric request-total");
    }

    public void close() throws Exception {
      producer.close();
    }
  }

  /** One producer that sends records without keys as fast as it can. */
  static class Flood extends Producing {
    final byte[][] values = new byte[1024][];

    Flood(String bootstrap, String topic, int recordBytes, Map<String, String> settings) {
      super(bootstrap, topic, recordBytes, settings);
      var random = new Random(1);
      for (int i = 0; i < values.length; i++) values[i] = events(random, recordBytes);
      // Connecting and getting a producer id are not part of a turn.
      send(0, 1);
      producer.flush();
    }

    long[] run(long nanos) {
      long start = System.nanoTime();
      for (long sent = 64; ; sent += 64) {
        send(sent - 64, sent);
        // The producer buffers 32 MB, which can take seconds to drain: stops early enough to finish on time at the rate so far.
        double elapsed = System.nanoTime() - start;
        if (elapsed > nanos / 2 && elapsed * sent >= (double) nanos * acknowledged.get()) return new long[0];
      }
    }

    void send(long from, long to) {
      for (long i = from; i < to; i++) producer.send(new ProducerRecord<>(topic, values[(int) (i % values.length)]), onAcknowledged);
    }

    /** JSON events, which compress as application logs do. */
    static byte[] events(Random random, int bytes) {
      String[] paths = {"/orders", "/orders/items", "/customers", "/search", "/basket", "/login"};
      var text = new StringBuilder();
      while (text.length() < bytes) {
        text.append(String.format(Locale.ROOT, "{\"id\":\"%08x\",\"customer\":\"c-%d\",\"path\":\"%s\",\"status\":200,\"tookMs\":%d}\n",
            random.nextInt(), random.nextInt(100_000), paths[random.nextInt(paths.length)], random.nextInt(900)));
      }
      return Arrays.copyOf(text.toString().getBytes(), bytes);
    }
  }

  /** With acks 0 and 1, an acknowledgement does not prove that a record is stored. A turn lasts until the log has it. */
  static class Unconfirmed extends Flood {
    static final long LOST_AFTER_NANOS = TimeUnit.SECONDS.toNanos(5);
    final KafkaConsumer<byte[], byte[]> consumer;

    Unconfirmed(String bootstrap, String topic, int recordBytes, Map<String, String> settings) {
      super(bootstrap, topic, recordBytes, settings);
      consumer = consumerOfAll(bootstrap, topic);
      // A new topic has one record in each partition.
      until("the first record is stored", () -> stored() > consumer.assignment().size());
    }

    long stored() {
      return consumer.endOffsets(consumer.assignment()).values().stream().mapToLong(Long::longValue).sum();
    }

    public String turn(double seconds) {
      acknowledged.set(0);
      long before = stored(), start = System.nanoTime(), records = 0;
      run((long) (seconds * 1e9));
      producer.flush();
      long end = System.nanoTime();
      for (; records < acknowledged.get() && System.nanoTime() - end < LOST_AFTER_NANOS; LockSupport.parkNanos(10_000_000)) {
        long now = stored() - before;
        if (now > records) end = System.nanoTime();
        records = now;
      }
      return String.format(Locale.ROOT, "{\"seconds\":%f,\"records\":%d,\"bytes\":%d,\"storedShare\":%f}",
          (end - start) / 1e9, records, records * recordBytes, (double) records / acknowledged.get());
    }

    public void close() throws Exception {
      consumer.close();
      super.close();
    }
  }

  /** Returns a consumer without a group, at the end of all partitions. */
  static KafkaConsumer<byte[], byte[]> consumerOfAll(String bootstrap, String topic) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.assign(consumer.partitionsFor(topic).stream().map(info -> new TopicPartition(topic, info.partition())).toList());
    return consumer;
  }

  /** A consumer group reads all partitions, of which a few receive records at a fixed rate. */
  static class Tail extends Producing {
    final List<Member> members = new ArrayList<>();
    final Queue<Long> latencies = new ConcurrentLinkedQueue<>();
    final int partitions, active, perSecond;

    Tail(String bootstrap, String topic, int recordBytes, int consumers, int active, int perSecond, Map<String, String> settings) {
      super(bootstrap, topic, recordBytes, settings);
      this.active = active;
      this.perSecond = perSecond;
      partitions = producer.partitionsFor(topic).size();
      for (int i = 0; i < consumers; i++) members.add(new Member(bootstrap));
      members.forEach(Thread::start);
      until("the group is balanced", () -> members.stream().allMatch(member -> member.owned == partitions / consumers));
    }

    long[] run(long nanos) {
      latencies.clear();
      long start = System.nanoTime(), count = nanos * perSecond / 1_000_000_000L;
      for (long i = 0; i < count; i++) {
        // Latency counts from the scheduled time, so a stall also delays the records that were due during it.
        long due = start + i * 1_000_000_000L / perSecond;
        while (System.nanoTime() < due) LockSupport.parkNanos(due - System.nanoTime());
        int partition = (int) (i % active) * (partitions / active);
        producer.send(new ProducerRecord<>(topic, partition, null, ByteBuffer.allocate(recordBytes).putLong(due).array()), (metadata, error) -> {
          ackLatencies.add(System.nanoTime() - due);
          onAcknowledged.onCompletion(metadata, error);
        });
      }
      until("every record is consumed", () -> latencies.size() >= count);
      if (latencies.size() > count) throw new IllegalStateException("a record was consumed twice");
      return sorted(latencies);
    }

    public void close() throws Exception {
      for (var member : members) member.consumer.wakeup();
      for (var member : members) member.join();
      super.close();
    }

    class Member extends Thread implements ConsumerRebalanceListener {
      final KafkaConsumer<byte[], byte[]> consumer;
      volatile int owned;

      Member(String bootstrap) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", topic);
        consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      }

      public void onPartitionsRevoked(Collection<TopicPartition> revoked) {
        owned = 0;
      }

      public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
        // A consumer starts at the end of the log: records sent before it knows its positions would be skipped.
        assigned.forEach(consumer::position);
        owned = consumer.assignment().size();
      }

      public void run() {
        consumer.subscribe(List.of(topic), this);
        try {
          while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) latencies.add(System.nanoTime() - ByteBuffer.wrap(record.value()).getLong());
          }
        } catch (WakeupException stopped) {
          consumer.close();
        }
      }
    }
  }

  /** The only member of a new consumer group. */
  static class Reader {
    final KafkaConsumer<byte[], byte[]> consumer;
    final Map<TopicPartition, Long> ends;

    Reader(String bootstrap, String topic) {
      Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", UUID.randomUUID().toString());
      consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      consumer.subscribe(List.of(topic));
      until("the consumer has joined", () -> consumer.poll(Duration.ofMillis(10)).isEmpty() && !consumer.assignment().isEmpty());
      ends = consumer.endOffsets(consumer.assignment());
    }

    /** Goes back by this share of each partition. Returns the number of records up to the end. */
    long rewind(double share) {
      ends.forEach((partition, end) -> consumer.seek(partition, end - (long) (end * share)));
      return ends.values().stream().mapToLong(end -> (long) (end * share)).sum();
    }

    /** Reads that many records, or fewer if the deadline passes. Returns the bytes of their values. */
    long read(long records, long deadline) {
      long bytes = 0;
      while (records > 0 && System.nanoTime() < deadline) {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          bytes += record.value().length;
          records--;
        }
      }
      return bytes;
    }
  }

  /** In each pass, a consumer reads the same share of the topic up to its end. A turn has one pass or more. */
  static class Backlog implements Load {
    /** A consumer at the end has a fetch waiting for fetch.max.wait.ms, and cannot send the next one before. */
    static final long PENDING_FETCH_MS = 600;
    final Reader reader;
    final double share;
    long endedMs;

    Backlog(String bootstrap, String topic, double share) {
      this.share = share;
      reader = new Reader(bootstrap, topic);
      endedMs = System.currentTimeMillis();
    }

    public String turn(double seconds) throws Exception {
      long nanos = 0, bytes = 0;
      do {
        Thread.sleep(Math.max(0, endedMs + PENDING_FETCH_MS - System.currentTimeMillis()));
        long start = System.nanoTime(), deadline = start + TIMEOUT_NANOS;
        bytes += reader.read(reader.rewind(share), deadline);
        if (System.nanoTime() >= deadline) throw new IllegalStateException("timeout while reading the backlog");
        nanos += System.nanoTime() - start;
        endedMs = System.currentTimeMillis();
      } while (nanos < seconds * 1e9);
      return transfer(nanos, bytes);
    }

    public void close() throws Exception {
      reader.consumer.close();
    }
  }

  static String transfer(long nanos, long bytes) {
    return String.format(Locale.ROOT, "{\"seconds\":%f,\"bytes\":%d}", nanos / 1e9, bytes);
  }

  static long[] sorted(Collection<Long> nanos) {
    return nanos.stream().mapToLong(Long::longValue).sorted().toArray();
  }

  static double percentileMs(long[] sortedNanos, int percent) {
    return sortedNanos.length == 0 ? 0 : sortedNanos[sortedNanos.length * percent / 100] / 1e6;
  }

  static void until(String what, BooleanSupplier condition) {
    for (long start = System.nanoTime(); !condition.getAsBoolean(); LockSupport.parkNanos(5_000_000)) {
      if (System.nanoTime() - start > TIMEOUT_NANOS) throw new IllegalStateException("timeout while waiting until " + what);
    }
  }

  static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}

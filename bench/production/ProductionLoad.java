import java.io.*;
import java.net.URLDecoder;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import java.util.function.*;
import java.util.stream.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.*;

/** The clients of the benchmark `production`. loads.ts describes the commands. An error or a failed check ends the process. */
public class ProductionLoad {
  static final long TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(3);
  static final Duration POLL = Duration.ofMillis(100);
  static final Callback MUST_SUCCEED = (metadata, error) -> {
    if (error != null) fail(error);
  };
  static final ExecutorService threads = Executors.newCachedThreadPool();
  static final Map<String, Load> loads = new HashMap<>();

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var input = new BufferedReader(new InputStreamReader(System.in));
    try {
      for (String line; (line = input.readLine()) != null; ) System.out.println(json(execute(new Scanner(line).useLocale(Locale.ROOT))));
    } catch (Throwable error) {
      fail(error);
    }
    Runtime.getRuntime().halt(0);
  }

  static Map<String, Number> execute(Scanner words) throws Exception {
    String command = words.next(), name = words.next();
    switch (command) {
      case "open" -> loads.put(name, open(new Topic(name, words.next()), words));
      case "start" -> loads.get(name).start(words.nextDouble());
      case "finish" -> { return loads.get(name).finish(); }
      case "check" -> loads.get(name).check();
      case "close" -> loads.remove(name).close();
      default -> throw new IllegalArgumentException("unknown command " + command);
    }
    return Map.of();
  }

  static Load open(Topic topic, Scanner words) throws Exception {
    String kind = words.next();
    return switch (kind) {
      case "flood" -> new Flood(topic, words.nextInt(), words.nextInt());
      case "services" -> new Services(topic, words.nextInt());
      case "commits" -> new Commits(topic, words.nextInt());
      case "transactions" -> new Transactions(topic, words.nextInt());
      case "backlog" -> new Backlog(topic, words.nextInt());
      case "changelog" -> new Changelog(topic, words.nextInt(), words.next(), words.nextInt());
      case "day" -> new Day(topic, words.nextInt(), words.nextInt(), words.nextInt());
      default -> throw new IllegalArgumentException("unknown load " + kind);
    };
  }

  /** Creates the clients of one topic, and closes them. */
  static class Topic {
    final String name;
    final Properties connection = new Properties();
    final List<AutoCloseable> clients = new ArrayList<>();
    final KafkaConsumer<byte[], byte[]> inspector;
    final List<TopicPartition> partitions;
    /** The end offsets before the load has written anything. */
    final Map<TopicPartition, Long> origins;

    Topic(String name, String encodedProperties) throws IOException {
      this.name = name;
      connection.load(new StringReader(URLDecoder.decode(encodedProperties, StandardCharsets.UTF_8)));
      inspector = consumer(Map.of());
      partitions = IntStream.range(0, inspector.partitionsFor(name).size()).mapToObj(index -> new TopicPartition(name, index)).toList();
      origins = ends();
    }

    Properties settings(Map<String, ?> own) {
      var all = (Properties) connection.clone();
      all.putAll(own);
      return all;
    }

    KafkaProducer<byte[], byte[]> producer(Map<String, ?> own) {
      var producer = new KafkaProducer<>(settings(own), new ByteArraySerializer(), new ByteArraySerializer());
      clients.add(producer);
      producer.partitionsFor(name);
      return producer;
    }

    KafkaConsumer<byte[], byte[]> consumer(Map<String, ?> own) {
      var consumer = new KafkaConsumer<>(settings(own), new ByteArrayDeserializer(), new ByteArrayDeserializer());
      clients.add(consumer);
      return consumer;
    }

    /** Returns a consumer that reads what the load writes. */
    KafkaConsumer<byte[], byte[]> reader(Map<String, ?> own) {
      var reader = consumer(own);
      reader.assign(partitions);
      origins.forEach(reader::seek);
      return reader;
    }

    /** Returns a consumer that commits and fetches a group's offsets without joining it. */
    KafkaConsumer<byte[], byte[]> offsetsOf(int group) {
      return consumer(Map.of("group.id", groupId(group), "enable.auto.commit", false));
    }

    String groupId(int group) {
      return name + "-" + group;
    }

    Map<TopicPartition, Long> ends() {
      return inspector.endOffsets(partitions);
    }

    long storedRecords() {
      return sum(ends()) - sum(origins);
    }

    /** Returns the sum of a group's committed offsets. */
    long committed(KafkaConsumer<?, ?> group) {
      return group.committed(Set.copyOf(partitions)).values().stream().filter(Objects::nonNull).mapToLong(OffsetAndMetadata::offset).sum();
    }
  }

  abstract static class Load {
    final Topic topic;

    Load(Topic topic) {
      this.topic = topic;
    }

    abstract void start(double amount);

    abstract Map<String, Number> finish() throws Exception;

    abstract void check();

    void close() throws Exception {
      for (var client : topic.clients) client.close();
    }
  }

  /** Each client repeats its step on its own thread, as fast as it can. */
  abstract static class ClosedLoop extends Load {
    /** A step returns the number of its operations. */
    final List<Callable<Integer>> steps = new ArrayList<>();
    List<Future<Long>> running;
    long startNanos, operationsOfAllTurns;

    ClosedLoop(Topic topic) {
      super(topic);
    }

    void start(double seconds) {
      startNanos = System.nanoTime();
      long end = startNanos + (long) (seconds * 1e9);
      running = steps.stream().map(step -> threads.submit(() -> {
        long operations = 0;
        do operations += step.call(); while (System.nanoTime() < end);
        return operations;
      })).toList();
    }

    Map<String, Number> finish() throws Exception {
      long operations = 0;
      for (var client : running) operations += client.get();
      drain();
      operationsOfAllTurns += operations;
      return Map.of("operations", operations, "seconds", secondsSince(startNanos));
    }

    /** Waits for the operations that a step does not await. */
    void drain() {}
  }

  /** One producer that does not wait for acknowledgements. With 0 keys, its records have none. */
  static class Flood extends ClosedLoop {
    static final int RECORDS_PER_STEP = 64;
    final KafkaProducer<byte[], byte[]> producer = topic.producer(Map.of());

    Flood(Topic topic, int recordBytes, int keys) {
      super(topic);
      var random = new SplittableRandom(1);
      byte[] value = event(random, recordBytes);
      steps.add(() -> {
        for (int i = 0; i < RECORDS_PER_STEP; i++) {
          producer.send(new ProducerRecord<>(topic.name, keys == 0 ? null : key(random.nextInt(keys)), value), MUST_SUCCEED);
        }
        return RECORDS_PER_STEP;
      });
    }

    void drain() {
      producer.flush();
    }

    void check() {
      expect("stored records", operationsOfAllTurns, topic.storedRecords());
    }
  }

  static class Services extends ClosedLoop {
    Services(Topic topic, int count) {
      super(topic);
      for (int i = 0; i < count; i++) {
        var producer = topic.producer(Map.of("linger.ms", 0));
        var random = new SplittableRandom(i);
        byte[] value = event(random, 100);
        steps.add(() -> {
          producer.send(new ProducerRecord<>(topic.name, key(random.nextInt(1000)), value)).get();
          return 1;
        });
      }
    }

    void check() {
      expect("stored records", operationsOfAllTurns, topic.storedRecords());
    }
  }

  /** Each commit advances its group's offset by one, so the offsets count the commits. */
  static class Commits extends ClosedLoop {
    final List<KafkaConsumer<byte[], byte[]>> groups;

    Commits(Topic topic, int count) {
      super(topic);
      groups = IntStream.range(0, count).mapToObj(topic::offsetsOf).toList();
      for (var group : groups) {
        var offset = new AtomicLong();
        steps.add(() -> {
          group.commitSync(Map.of(topic.partitions.get(0), new OffsetAndMetadata(offset.incrementAndGet())));
          return 1;
        });
      }
    }

    void check() {
      expect("committed offsets", operationsOfAllTurns, groups.stream().mapToLong(topic::committed).sum());
    }
  }

  /** A transaction writes to all partitions, and advances its group's offset by one. */
  static class Transactions extends ClosedLoop {
    static final int RECORDS = 10;
    final List<KafkaConsumer<byte[], byte[]>> groups;
    final KafkaConsumer<byte[], byte[]> reader = topic.reader(Map.of("isolation.level", "read_committed"));
    long recordsRead;

    Transactions(Topic topic, int count) {
      super(topic);
      byte[] value = event(new SplittableRandom(1), 100);
      groups = IntStream.range(0, count).mapToObj(topic::offsetsOf).toList();
      for (var group : groups) {
        var metadata = group.groupMetadata();
        var offset = new AtomicLong();
        var producer = topic.producer(Map.of("transactional.id", metadata.groupId()));
        producer.initTransactions();
        steps.add(() -> {
          producer.beginTransaction();
          for (int i = 0; i < RECORDS; i++) producer.send(new ProducerRecord<>(topic.name, i % topic.partitions.size(), null, value));
          producer.sendOffsetsToTransaction(Map.of(topic.partitions.get(0), new OffsetAndMetadata(offset.incrementAndGet())), metadata);
          producer.commitTransaction();
          return 1;
        });
      }
    }

    void check() {
      long records = RECORDS * operationsOfAllTurns;
      until("the committed records are read", 0, () -> (recordsRead += reader.poll(POLL).count()) >= records);
      expect("committed records", records, recordsRead);
      expect("committed offsets", operationsOfAllTurns, groups.stream().mapToLong(topic::committed).sum());
    }
  }

  /** Writes records of 1 kB when it opens, evenly over the partitions. A step reads all of them. */
  static class Backlog extends ClosedLoop {
    static final int RECORD_BYTES = 1000;
    final int records;
    long bytesRead;

    Backlog(Topic topic, int records) {
      super(topic);
      this.records = records;
      var producer = topic.producer(Map.of("batch.size", 128 * 1024));
      byte[] value = event(new SplittableRandom(1), RECORD_BYTES);
      for (int i = 0; i < records; i++) producer.send(new ProducerRecord<>(topic.name, i / 128 % topic.partitions.size(), null, value), MUST_SUCCEED);
      producer.flush();
      // The fetch that waits at the end of one pass delays the next pass.
      var reader = topic.reader(Map.of("fetch.max.wait.ms", 10));
      steps.add(() -> {
        topic.origins.forEach(reader::seek);
        long goal = bytesRead + (long) records * RECORD_BYTES;
        until("the backlog is read", 0, () -> {
          for (var record : reader.poll(POLL)) bytesRead += record.value().length;
          return bytesRead >= goal;
        });
        return records;
      });
    }

    void check() {
      expect("stored records", records, topic.storedRecords());
      expect("bytes read", operationsOfAllTurns * RECORD_BYTES, bytesRead);
    }
  }

  /**
   * Fills one partition when it opens, with about four records for each key. A turn waits until they are compacted.
   * Padding follows the records, so that none of them stays in the active segment. All padding has one key, and both
   * brokers compact from the oldest segment on, so the compaction is complete when the first padding record is gone.
   */
  static class Changelog extends Load {
    static final byte[] PADDING_KEY = key(-1);
    static final int PADDING_BYTES = 256 * 1024, PROBE_INTERVAL_MS = 40;
    final TopicPartition partition = topic.partitions.get(0);
    final KafkaConsumer<byte[], byte[]> probe = topic.reader(Map.of("max.partition.fetch.bytes", 1));
    /** By key. A key without a record has 0, which is below the topic's origin. */
    final long[] latestOffsets;
    final long records, paddingOffset;
    long startNanos;

    Changelog(Topic topic, int records, String codec, int segmentBytes) throws Exception {
      super(topic);
      this.records = records;
      latestOffsets = new long[records / 4];
      paddingOffset = topic.origins.get(partition) + records;
      // A long linger gives both products the same full batches.
      var producer = topic.producer(Map.of("compression.type", codec, "linger.ms", 1000));
      var random = new SplittableRandom(1);
      for (long offset = paddingOffset - records; offset < paddingOffset; offset++) {
        int id = random.nextInt(latestOffsets.length);
        latestOffsets[id] = offset;
        producer.send(new ProducerRecord<>(topic.name, key(id), event(random, 100)), MUST_SUCCEED);
      }
      producer.flush();
      pad(segmentBytes);
      expect("the first padding offset", paddingOffset, firstPaddingOffset());
    }

    void pad(int bytes) throws Exception {
      var producer = topic.producer(Map.of("linger.ms", 0));
      // The probe fetches one batch and prefetches the next, so these two are small.
      for (int i = 0; i < 2; i++) producer.send(new ProducerRecord<>(topic.name, PADDING_KEY, new byte[1])).get();
      for (int sent = 0; sent <= bytes; sent += PADDING_BYTES) producer.send(new ProducerRecord<>(topic.name, PADDING_KEY, new byte[PADDING_BYTES]), MUST_SUCCEED);
      producer.flush();
    }

    long firstPaddingOffset() {
      probe.seek(partition, paddingOffset);
      return probe.poll(Duration.ofNanos(TIMEOUT_NANOS)).iterator().next().offset();
    }

    void start(double unused) {
      startNanos = System.nanoTime();
    }

    Map<String, Number> finish() {
      until("the log is compacted", PROBE_INTERVAL_MS, () -> firstPaddingOffset() > paddingOffset);
      return Map.of("operations", records, "seconds", secondsSince(startNanos));
    }

    void check() {
      var reader = topic.reader(Map.of());
      var kept = new AtomicLong();
      until("the compacted log is read", 0, () -> {
        for (var record : reader.poll(POLL)) {
          if (record.offset() >= paddingOffset) return true;
          expect("the offset of a kept record", latestOffsets[idOf(record.key())], record.offset());
          kept.incrementAndGet();
        }
        return false;
      });
      expect("kept records", Arrays.stream(latestOffsets).filter(offset -> offset > 0).count(), kept.get());
    }
  }

  /** Producers send keyed records in rotation at a fixed rate, and every group consumes and commits all of them. */
  static class Day extends Load {
    static final int RECORD_BYTES = 200, KEYS = 10_000;
    final List<KafkaProducer<byte[], byte[]>> producers;
    final List<KafkaConsumer<byte[], byte[]>> groups;
    final List<Member> members = new ArrayList<>();
    /** The latencies of the current turn, in nanoseconds. */
    final Queue<Long> endToEnd = new ConcurrentLinkedQueue<>(), acknowledgements = new ConcurrentLinkedQueue<>();
    final SplittableRandom random = new SplittableRandom(1);
    volatile long endNanos;
    long startNanos;
    int sent;
    Future<?> sending;

    Day(Topic topic, int producerCount, int groupCount, int groupSize) {
      super(topic);
      producers = Stream.generate(() -> topic.producer(Map.of())).limit(producerCount).toList();
      groups = IntStream.range(0, groupCount).mapToObj(topic::offsetsOf).toList();
      for (int group = 0; group < groupCount; group++) {
        var received = new BitSet();
        for (int i = 0; i < groupSize; i++) members.add(new Member(group, received));
      }
      members.forEach(Thread::start);
      until("the groups are balanced", 20, () -> members.stream().allMatch(member -> member.owned == topic.partitions.size() / groupSize));
    }

    void start(double perSecond) {
      endToEnd.clear();
      acknowledgements.clear();
      startNanos = System.nanoTime();
      endNanos = Long.MAX_VALUE;
      sending = threads.submit(() -> {
        for (long due = startNanos; due < endNanos; due += (long) (1e9 / perSecond)) sendAt(due);
      });
    }

    /** Latency counts from the due time, so a stall also delays the records that were due during it. */
    void sendAt(long due) {
      while (System.nanoTime() < due) LockSupport.parkNanos(due - System.nanoTime());
      byte[] value = ByteBuffer.allocate(RECORD_BYTES).putInt(sent).putLong(due).array();
      producers.get(sent++ % producers.size()).send(new ProducerRecord<>(topic.name, key(random.nextInt(KEYS)), value), (metadata, error) -> {
        MUST_SUCCEED.onCompletion(metadata, error);
        acknowledgements.add(System.nanoTime() - due);
      });
    }

    Map<String, Number> finish() throws Exception {
      endNanos = System.nanoTime();
      sending.get();
      producers.forEach(KafkaProducer::flush);
      int records = acknowledgements.size();
      until("every group has every record", 5, () -> endToEnd.size() == records * groups.size());
      return Map.of("operations", records, "seconds", secondsSince(startNanos), "acknowledgementP99", quantileMs(acknowledgements, 0.99),
          "p50", quantileMs(endToEnd, 0.5), "p99", quantileMs(endToEnd, 0.99), "p999", quantileMs(endToEnd, 0.999),
          "over100Ms", endToEnd.stream().filter(nanos -> nanos > 100_000_000).count());
    }

    void check() {
      for (var group : groups) until("a group has committed all records", 100, () -> topic.committed(group) == sum(topic.ends()));
      expect("stored records", sent, topic.storedRecords());
    }

    void close() throws Exception {
      for (var member : members) member.consumer.wakeup();
      for (var member : members) member.join();
      super.close();
    }

    class Member extends Thread {
      final KafkaConsumer<byte[], byte[]> consumer;
      /** The records that its group has received. A rebalance may deliver one again, and only the first time counts. */
      final BitSet received;
      volatile int owned;

      Member(int group, BitSet received) {
        this.received = received;
        consumer = topic.consumer(Map.of("group.id", topic.groupId(group), "auto.offset.reset", "earliest", "auto.commit.interval.ms", 1000));
      }

      public void run() {
        consumer.subscribe(List.of(topic.name));
        try {
          while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
              // The record with which a partition is created has no key.
              if (record.key() != null) receive(ByteBuffer.wrap(record.value()));
            }
            owned = consumer.assignment().size();
          }
        } catch (WakeupException stopped) {
          consumer.close();
        }
      }

      void receive(ByteBuffer value) {
        int sequence = value.getInt();
        synchronized (received) {
          if (!received.get(sequence)) endToEnd.add(System.nanoTime() - value.getLong());
          received.set(sequence);
        }
      }
    }
  }

  static final String KEY_PREFIX = "account-";

  static byte[] key(int id) {
    return (KEY_PREFIX + id).getBytes();
  }

  static int idOf(byte[] key) {
    return Integer.parseInt(new String(key).substring(KEY_PREFIX.length()));
  }

  /** Returns JSON text, which compresses as an application's records do. */
  static byte[] event(SplittableRandom random, int bytes) {
    var text = new StringBuilder();
    while (text.length() < bytes) {
      text.append("{\"order\":\"").append(Long.toHexString(random.nextLong())).append("\",\"state\":\"paid\",\"cents\":").append(random.nextInt(100_000)).append('}');
    }
    return text.substring(0, bytes).getBytes();
  }

  static long sum(Map<TopicPartition, Long> offsets) {
    return offsets.values().stream().mapToLong(Long::longValue).sum();
  }

  static double secondsSince(long nanos) {
    return (System.nanoTime() - nanos) / 1e9;
  }

  static double quantileMs(Collection<Long> nanos, double quantile) {
    long[] sorted = nanos.stream().mapToLong(Long::longValue).sorted().toArray();
    return sorted[(int) (sorted.length * quantile)] / 1e6;
  }

  static String json(Map<String, Number> report) {
    return report.entrySet().stream().map(field -> "\"" + field.getKey() + "\":" + field.getValue()).collect(Collectors.joining(",", "{", "}"));
  }

  static void expect(String what, long expected, long found) {
    if (found != expected) throw new IllegalStateException(what + ": expected " + expected + ", but found " + found);
  }

  static void until(String what, int intervalMs, BooleanSupplier condition) {
    for (long start = System.nanoTime(); !condition.getAsBoolean(); LockSupport.parkNanos(intervalMs * 1_000_000L)) {
      if (System.nanoTime() - start > TIMEOUT_NANOS) throw new IllegalStateException("timeout while waiting until " + what);
    }
  }

  static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}

import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Exit;

/** Uses share groups through Kafka's clients and tools, and prints what it observes. Each scenario has a topic and a group of its name. */
public class ShareGroups {
  static String bootstrap;
  static Admin admin;
  static final PrintStream out = System.out;

  interface Steps { void run(Scenario scenario) throws Exception; }

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
    Map<String, Steps> scenarios = new TreeMap<>(Map.of(
        "implicit", ShareGroups::implicit, "explicit", ShareGroups::explicit, "limit", ShareGroups::deliveryLimit,
        "expiry", ShareGroups::expiry, "renewal", ShareGroups::renewal, "transactions", ShareGroups::transactions,
        "workers", ShareGroups::workers, "latest", ShareGroups::latest, "trimmed", ShareGroups::trimmed));
    ExecutorService threads = Executors.newCachedThreadPool();
    List<Future<String>> transcripts = new ArrayList<>();
    scenarios.forEach((name, steps) -> transcripts.add(threads.submit(() -> Scenario.run(name, steps))));
    int code = 0;
    try {
      for (Future<String> transcript : transcripts) out.print(transcript.get());
      out.print(Scenario.run("tools", ShareGroups::tools));
    } catch (Exception error) {
      error.printStackTrace();
      code = 1;
    }
    out.flush();
    System.exit(code);
  }

  static void implicit(Scenario s) throws Exception {
    s.produce(5);
    try (var consumer = s.consumer("implicit", 500)) {
      s.log("poll", poll(consumer));
      s.log("commit", commit(consumer));
      s.log("lock timeout", consumer.acquisitionLockTimeoutMs());
    }
    s.logLag();
  }

  static void explicit(Scenario s) throws Exception {
    s.produce(5);
    try (var consumer = s.consumer("explicit", 500)) {
      var types = List.of(AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT, AcknowledgeType.RELEASE, AcknowledgeType.ACCEPT);
      var records = poll(consumer);
      for (var record : records) consumer.acknowledge(record, types.get((int) record.offset()));
      s.log("commit", commit(consumer));
      s.logLag();
      s.log("released", poll(consumer));
    }
    try (var consumer = s.consumer("implicit", 500)) {
      s.log("after a close", poll(consumer));
    }
  }

  static void deliveryLimit(Scenario s) throws Exception {
    s.produce(4);
    try (var consumer = s.consumer("explicit", 500)) {
      for (int ended = 0; ended < 4 * 5; ) {
        var records = poll(consumer);
        s.log("poll", records);
        for (var record : records) consumer.acknowledge(record, AcknowledgeType.RELEASE);
        ended += records.count();
        commit(consumer);
      }
    }
    s.logLag();
  }

  static void expiry(Scenario s) throws Exception {
    s.configure("share.record.lock.duration.ms", "3000");
    s.produce(2);
    try (var slow = s.consumer("explicit", 500); var other = s.consumer("explicit", 500)) {
      var records = poll(slow);
      s.log("after expiry", poll(other));
      for (var record : records) slow.acknowledge(record);
      s.log("late commit", commit(slow));
    }
  }

  static void renewal(Scenario s) throws Exception {
    s.produce(3);
    try (var consumer = s.consumer("explicit", 2)) {
      for (var type : List.of(AcknowledgeType.RENEW, AcknowledgeType.ACCEPT, AcknowledgeType.ACCEPT)) {
        var records = poll(consumer);
        for (var record : records) consumer.acknowledge(record, type);
        s.log(type + " " + text(records), commit(consumer));
      }
    }
  }

  static void transactions(Scenario s) throws Exception {
    s.configure("share.isolation.level", "read_committed");
    try (var producer = producer(Map.of("transactional.id", s.name))) {
      producer.initTransactions();
      for (boolean commits : List.of(true, false, true)) {
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(s.name, "x")).get();
        if (commits) producer.commitTransaction();
        else producer.abortTransaction();
      }
    }
    List<Long> offsets = new ArrayList<>();
    try (var consumer = s.consumer("implicit", 500)) {
      while (offsets.size() < 2) poll(consumer).forEach(record -> offsets.add(record.offset()));
      until(() -> consumer.poll(Duration.ofMillis(100)).isEmpty() && s.lag() == 0);
    }
    s.log("committed", offsets);
  }

  static void workers(Scenario s) throws Exception {
    for (int i = 0; i < 20; i++) s.produce(50);
    Queue<Long> offsets = new ConcurrentLinkedQueue<>();
    Callable<Void> worker = () -> {
      try (var consumer = s.consumer("implicit", 20)) {
        until(() -> {
          consumer.poll(Duration.ofMillis(100)).forEach(record -> offsets.add(record.offset()));
          consumer.commitSync();
          return offsets.size() >= 1000;
        });
      }
      return null;
    };
    for (var done : Executors.newCachedThreadPool().invokeAll(Collections.nCopies(3, worker))) done.get();
    s.log("deliveries of " + new HashSet<>(offsets).size() + " records", offsets.size());
    s.logLag();
  }

  static void latest(Scenario s) throws Exception {
    s.configure("share.auto.offset.reset", "latest");
    s.produce(3);
    try (var consumer = s.consumer("implicit", 500)) {
      List<Long> offsets = new ArrayList<>();
      until(() -> {
        s.produce(1);
        consumer.poll(Duration.ofMillis(500)).forEach(record -> offsets.add(record.offset()));
        return !offsets.isEmpty();
      });
      s.log("earlier records are skipped", offsets.get(0) >= 3);
    }
  }

  static void trimmed(Scenario s) throws Exception {
    s.produce(5);
    admin.deleteRecords(Map.of(new TopicPartition(s.name, 0), RecordsToDelete.beforeOffset(3))).all().get();
    try (var consumer = s.consumer("implicit", 500)) {
      s.log("poll", poll(consumer));
    }
  }

  static void tools(Scenario s) throws Exception {
    Exit.setExitProcedure((code, message) -> {});
    s.produce(3);
    try (var consumer = s.consumer("implicit", 2)) {
      poll(consumer);
      commit(consumer);
      for (String words : List.of("--describe --state", "--describe --members", "--delete",
          "--reset-offsets --topic tools --to-earliest --execute", "--delete-offsets --topic tools")) s.tool(words + " --group tools");
    }
    until(() -> s.get(admin.describeShareGroups(List.of(s.name)).all()).get(s.name).members().isEmpty());
    s.tool("--list");
    for (String words : List.of("--reset-offsets --topic tools --to-latest --dry-run", "--reset-offsets --all-topics --to-earliest --execute",
        "--describe --offsets")) s.tool(words + " --group tools");
    try (var consumer = s.consumer("implicit", 500)) {
      s.log("after the reset", poll(consumer));
    }
    for (String words : List.of("--delete-offsets --topic tools --topic implicit --topic missing", "--describe", "--delete", "--describe",
        "--delete", "--reset-offsets --topic tools --to-latest --execute", "--describe")) s.tool(words + " --group tools");
  }

  static class Scenario {
    final String name;
    final StringBuilder transcript = new StringBuilder();

    Scenario(String name) { this.name = name; }

    static String run(String name, Steps steps) throws Exception {
      Scenario scenario = new Scenario(name);
      admin.createTopics(List.of(new NewTopic(name, Optional.of(1), Optional.empty()))).all().get();
      scenario.configure("share.auto.offset.reset", "earliest");
      steps.run(scenario);
      return "== " + name + "\n" + scenario.transcript;
    }

    void log(String what, Object value) {
      transcript.append(what + ": " + (value instanceof ConsumerRecords<?, ?> records ? text(records) : value) + "\n");
    }

    void configure(String config, String value) {
      var group = new ConfigResource(ConfigResource.Type.GROUP, name);
      get(admin.incrementalAlterConfigs(Map.of(group, List.of(new AlterConfigOp(new ConfigEntry(config, value), AlterConfigOp.OpType.SET)))).all());
      until(() -> get(admin.describeConfigs(List.of(group)).all()).get(group).get(config).value().equals(value));
    }

    /** Writes one batch. */
    void produce(int count) {
      try (var producer = producer(Map.of("linger.ms", 10_000, "enable.idempotence", false))) {
        for (int i = 0; i < count; i++) producer.send(new ProducerRecord<>(name, "x"));
      }
    }

    KafkaShareConsumer<String, String> consumer(String mode, int maxRecords) {
      var consumer = new KafkaShareConsumer<>(Map.<String, Object>of("bootstrap.servers", bootstrap, "group.id", name, "client.id", name,
          "share.acknowledgement.mode", mode, "max.poll.records", maxRecords, "fetch.max.wait.ms", 100,
          "share.acquire.mode", maxRecords < 500 ? "record_limit" : "batch_optimized"), new StringDeserializer(), new StringDeserializer());
      consumer.subscribe(List.of(name));
      return consumer;
    }

    /** Start offsets are not compared: Kafka stores one only with the acknowledgement after the one that moved it. */
    long lag() {
      var all = get(admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(name));
      var info = all.get(new TopicPartition(name, 0));
      return info == null ? -1 : info.lag().orElse(-1L);
    }

    void logLag() { log("lag", lag()); }

    /** Runs kafka-share-groups. Ids, addresses, stack traces and the order of groups differ between runs. */
    void tool(String words) {
      var printed = new ByteArrayOutputStream();
      var err = System.err;
      System.setOut(new PrintStream(printed, true));
      System.setErr(System.out);
      org.apache.kafka.tools.consumer.group.ShareGroupCommand.main(("--bootstrap-server " + bootstrap + " " + words).split(" "));
      System.setOut(out);
      System.setErr(err);
      var lines = printed.toString().lines().filter(line -> !line.isBlank() && !line.matches("\\s+(at|\\.\\.\\.) .*|Caused by.*|java\\..*|org\\..*"))
          .map(line -> "\n  " + line.replaceAll("\\S+:\\d+ +\\(\\d+\\)", "COORDINATOR").replaceAll(" [\\w-]{22} ", " MEMBER ").replaceAll(" +", " ").strip());
      log(words, String.join("", (words.equals("--list") ? lines.sorted() : lines).toList()));
    }

    <T> T get(KafkaFuture<T> future) {
      return future.toCompletionStage().toCompletableFuture().join();
    }
  }

  static KafkaProducer<String, String> producer(Map<String, Object> more) {
    Map<String, Object> properties = new HashMap<>(more);
    properties.put("bootstrap.servers", bootstrap);
    return new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
  }

  static ConsumerRecords<String, String> poll(KafkaShareConsumer<String, String> consumer) {
    var records = consumer.poll(Duration.ofSeconds(90));
    if (records.isEmpty()) throw new IllegalStateException("no records for " + consumer.subscription());
    return records;
  }

  static String commit(KafkaShareConsumer<String, String> consumer) {
    return consumer.commitSync().values().stream().map(error -> error.map(e -> e.getClass().getSimpleName()).orElse("ok")).toList().toString();
  }

  static String text(ConsumerRecords<?, ?> records) {
    StringJoiner text = new StringJoiner(" ");
    records.forEach(record -> text.add(record.offset() + "#" + record.deliveryCount().orElseThrow()));
    return text.toString();
  }

  static void until(BooleanSupplier condition) {
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(90);
    while (!condition.getAsBoolean()) {
      if (System.nanoTime() > end) throw new IllegalStateException("timed out");
      java.util.concurrent.locks.LockSupport.parkNanos(10_000_000);
    }
  }
}

import java.io.FileReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Copies records in a transaction, tries a forbidden topic, and then produces and consumes until both fail. The arguments
 * are a file of client properties, the user, whose name starts those of its topics and groups, and the group protocol.
 */
public class SecuredCluster {
  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.load(new FileReader(args[0]));
    String user = args[1];
    var producer = producer(properties);
    for (int n = 0; n < 6; n++) producer.send(new ProducerRecord<>(user + ".in", n % 3, null, "" + n)).get();

    properties.put("group.protocol", args[2]);
    properties.put("auto.offset.reset", "earliest");
    properties.put("enable.auto.commit", "false");
    properties.put("isolation.level", "read_committed");
    var input = consumer(properties, user + ".in");
    var values = read(input);
    properties.put("transactional.id", user + ".copy");
    try (var copier = producer(properties)) {
      copier.initTransactions();
      copier.beginTransaction();
      for (int n = 0; n < 3; n++) copier.send(new ProducerRecord<>(user + ".out", n, null, "aborted")).get();
      copier.abortTransaction();
      copier.beginTransaction();
      for (String value : values) copier.send(new ProducerRecord<>(user + ".out", Integer.parseInt(value) % 3, null, value));
      var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
      for (var partition : input.assignment())
        offsets.put(partition, new OffsetAndMetadata(input.position(partition)));
      copier.sendOffsetsToTransaction(offsets, input.groupMetadata());
      copier.commitTransaction();
    }
    input.close();
    var output = consumer(properties, user + ".out");
    report("copied", String.join(",", read(output)));

    report("forbidden", failureOf(() -> producer.send(new ProducerRecord<>("forbidden", "x")).get()));
    report("producer ended", produceUntilRejected(producer, user + ".in"));
    report("consumer ended", failureOf(() -> output.poll(Duration.ofSeconds(1))));
    System.exit(0);
  }

  static KafkaProducer<String, String> producer(Properties properties) {
    return new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
  }

  static KafkaConsumer<String, String> consumer(Properties properties, String topic) {
    properties.put("group.id", topic);
    var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    return consumer;
  }

  static List<String> read(KafkaConsumer<String, String> consumer) {
    var values = new ArrayList<String>();
    while (values.size() < 6) for (var record : consumer.poll(Duration.ofSeconds(1))) values.add(record.value());
    values.sort(null);
    return values;
  }

  /** The producer retries a rejected authentication until its delivery timeout, and shows the cause only in a metric. */
  static String produceUntilRejected(KafkaProducer<String, String> producer, String topic) throws Exception {
    var sent = producer.send(new ProducerRecord<>(topic, "more"));
    while (producer.metrics().values().stream().noneMatch(
        metric -> metric.metricName().name().equals("failed-authentication-total") && (Double) metric.metricValue() > 0)) {
      Thread.sleep(50);
      if (!sent.isDone()) continue;
      sent.get();
      sent = producer.send(new ProducerRecord<>(topic, "more"));
    }
    return "failed-authentication";
  }

  /** Repeats a step until it fails, and returns the classes of the error and its causes. */
  static String failureOf(Callable<?> step) throws Exception {
    try {
      while (true) step.call();
    } catch (ExecutionException | KafkaException error) {
      var names = new ArrayList<String>();
      for (Throwable cause = error; cause != null; cause = cause.getCause()) names.add(cause.getClass().getSimpleName());
      return String.join(" ", names);
    }
  }

  static void report(String event, String outcome) {
    System.out.println("{\"event\": \"" + event + "\", \"outcome\": \"" + outcome + "\"}");
  }
}

import java.io.FileReader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Produces a record and consumes it in a group, once for each file of client properties. The file's name is that of
 * the topic. Prints NAME, a tab, and the value or the error.
 */
public class Secured {
  public static void main(String[] files) throws Exception {
    List<Thread> threads = Arrays.stream(files).map(file -> new Thread(() -> report(Path.of(file)))).toList();
    threads.forEach(Thread::start);
    for (Thread thread : threads) thread.join();
  }

  static void report(Path file) {
    String name = file.getFileName().toString();
    String outcome;
    try {
      Properties properties = new Properties();
      properties.load(new FileReader(file.toFile()));
      outcome = roundTrip(name, properties);
    } catch (Exception error) {
      Throwable reason = error instanceof ExecutionException ? error.getCause() : error;
      outcome = reason + " / " + reason.getCause();
    }
    System.out.println(name + "\t" + outcome.replace('\n', ' '));
  }

  static String roundTrip(String name, Properties properties) throws Exception {
    try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
      producer.send(new ProducerRecord<>(name, "hello")).get();
      if (name.contains("BRIEF")) sendUntilReauthenticated(producer, name);
    }
    properties.put("group.id", name);
    properties.put("auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(name));
      while (true) for (var record : consumer.poll(Duration.ofSeconds(1))) return record.value();
    }
  }

  /** Counts again after a lost connection, which a busy machine may cause. */
  static void sendUntilReauthenticated(KafkaProducer<String, String> producer, String topic) throws Exception {
    double closed = 0;
    double wanted = 2;
    while (metric(producer, "successful-reauthentication-total") < wanted) {
      Thread.sleep(50);
      producer.send(new ProducerRecord<>(topic, "hello")).get();
      if (metric(producer, "connection-close-total") == closed) continue;
      closed = metric(producer, "connection-close-total");
      wanted = metric(producer, "successful-reauthentication-total") + 2;
    }
  }

  static double metric(KafkaProducer<?, ?> producer, String name) {
    return producer.metrics().values().stream()
        .filter(metric -> metric.metricName().name().equals(name))
        .mapToDouble(metric -> (Double) metric.metricValue())
        .sum();
  }
}

import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

/**
 * Kafka's own client as a load generator that stays warm. Its argument is a client.properties. Each line of its input
 * is "COMMAND BOOTSTRAP TOPIC RECORDS RECORD_BYTES", and it prints how many seconds the command took.
 */
public class Load {
  static final int PARTITIONS = 3;

  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      var properties = new Properties();
      try (var file = new FileReader(args[0])) {
        properties.load(file);
      }
      properties.put("bootstrap.servers", words[1]);
      int records = Integer.parseInt(words[3]);
      long nanos = switch (words[0]) {
        case "produce" -> produce(properties, words[2], records, Integer.parseInt(words[4]));
        case "consume" -> consume(properties, words[2], records);
        default -> administer(properties, words[0], words[2]);
      };
      System.out.println(nanos / 1e9);
    }
  }

  static long administer(Properties properties, String command, String topic) throws Exception {
    try (var admin = Admin.create(properties)) {
      // Neither broker syncs each batch, which is Kafka's default.
      var created = new NewTopic(topic, PARTITIONS, (short) 1).configs(Map.of("flush.messages", "" + Long.MAX_VALUE));
      if (command.equals("create")) admin.createTopics(List.of(created)).all().get();
      else admin.deleteTopics(List.of(topic)).all().get();
      return 0;
    }
  }

  static long produce(Properties properties, String topic, int records, int recordBytes) throws Exception {
    properties.putAll(Map.of("acks", "all", "batch.size", "262144", "linger.ms", "5", "send.buffer.bytes", "-1"));
    byte[] value = new byte[recordBytes];
    new Random(1).nextBytes(value);
    var failure = new AtomicReference<Exception>();
    try (var producer = new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
      // The handshake and the election of the leaders are not measured.
      for (int partition = 0; partition < PARTITIONS; partition++) producer.send(new ProducerRecord<>(topic, partition, null, value)).get();
      long begun = System.nanoTime();
      for (int sent = 0; sent < records; sent++) {
        producer.send(new ProducerRecord<>(topic, sent % PARTITIONS, null, value), (metadata, error) -> {
          if (error != null) failure.set(error);
        });
      }
      producer.flush();
      if (failure.get() != null) throw failure.get();
      return System.nanoTime() - begun;
    }
  }

  static long consume(Properties properties, String topic, int records) {
    properties.putAll(Map.of("max.poll.records", "10000", "receive.buffer.bytes", "-1"));
    try (var consumer = new KafkaConsumer<>(properties, new ByteBufferDeserializer(), new ByteBufferDeserializer())) {
      var partitions = IntStream.range(0, PARTITIONS).mapToObj(index -> new TopicPartition(topic, index)).toList();
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      partitions.forEach(consumer::position);
      long begun = System.nanoTime();
      for (int received = 0; received < records; ) {
        int count = consumer.poll(Duration.ofSeconds(30)).count();
        if (count == 0) throw new IllegalStateException("no records after " + received + " of " + records);
        received += count;
      }
      return System.nanoTime() - begun;
    }
  }
}

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Consumes in a group and prints the position of each record, until a line arrives on stdin. It then commits and leaves.
 * The arguments are the bootstrap address, the group, auto.offset.reset and the topics.
 */
public class Positions {
  public static void main(String[] args) throws Exception {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", args[0], "group.id", args[1], "auto.offset.reset", args[2],
        "isolation.level", "read_committed", "auto.commit.interval.ms", 200);
    try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.subscribe(List.of(args).subList(3, args.length));
      while (System.in.available() == 0) {
        for (var record : consumer.poll(Duration.ofMillis(100)))
          System.out.printf("{\"event\":\"record\",\"topic\":\"%s\",\"partition\":%d,\"offset\":%d}%n", record.topic(), record.partition(), record.offset());
      }
      consumer.commitSync();
    }
  }
}

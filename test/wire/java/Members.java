import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs several consumers in one JVM. The argument is the bootstrap address. Each line of stdin is "start NAME GROUP
 * PROTOCOL" or "stop NAME", and the topic has the name of the group. The events are those of python/member.py, with the name.
 */
public class Members {
    static final Set<String> running = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            if (words[0].equals("stop")) {
                running.remove(words[1]);
            } else {
                running.add(words[1]);
                new Thread(() -> consume(args[0], words[1], words[2], words[3])).start();
            }
        }
        running.clear();
    }

    static void consume(String bootstrap, String name, String group, String protocol) {
        var config = new HashMap<String, Object>(Map.of(
            "bootstrap.servers", bootstrap, "group.id", group, "group.protocol", protocol, "client.id", name,
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "fetch.max.wait.ms", 50));
        boolean isClassic = protocol.equals("classic");
        if (isClassic) {
            config.put("heartbeat.interval.ms", 100);
            config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
        }
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            if (isClassic) consumer.subscribe(List.of(group), new Listener(name));
            else consumer.subscribe(new SubscriptionPattern(group + "(-v\\d+)?"), new Listener(name));
            while (running.contains(name)) poll(consumer, name);
        } catch (RuntimeException error) {
            error.printStackTrace();
            tell(name, "failed", "\"fatal\": true, \"error\": \"" + error.getClass().getSimpleName() + "\"");
        }
    }

    static void poll(KafkaConsumer<String, String> consumer, String name) {
        var records = consumer.poll(Duration.ofMillis(50));
        if (records.isEmpty()) return;
        for (var record : records) tell(name, "records", "\"values\": [\"" + record.value() + "\"]");
        try {
            consumer.commitSync();
        } catch (RebalanceInProgressException error) {
            // The next commit, or the next owner of the partition, covers these records.
        }
    }

    static void tell(String name, String event, String fields) {
        System.out.println("{\"name\": \"" + name + "\", \"event\": \"" + event + "\", " + fields + "}");
    }

    record Listener(String name) implements ConsumerRebalanceListener {
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            tell(name, "assigned", field(partitions));
        }

        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            tell(name, "revoked", field(partitions));
        }

        public void onPartitionsLost(Collection<TopicPartition> partitions) {
            tell(name, "revoked", field(partitions) + ", \"lost\": true");
        }

        static String field(Collection<TopicPartition> partitions) {
            return "\"partitions\": " + partitions.stream().map(TopicPartition::partition).toList();
        }
    }
}

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs many members of one group. The arguments are the bootstrap address, the group, its protocol and the topics. Each line
 * of stdin is "start CLIENT_ID" or "stop CLIENT_ID". The only event is "failed".
 */
public class WideGroup {
    static final Set<String> running = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            if (words[0].equals("stop")) {
                running.remove(words[1]);
            } else {
                running.add(words[1]);
                new Thread(() -> consume(List.of(args), words[1])).start();
            }
        }
        running.clear();
    }

    static void consume(List<String> args, String name) {
        var config = new HashMap<String, Object>(Map.of(
            "bootstrap.servers", args.get(0), "group.id", args.get(1), "group.protocol", args.get(2), "client.id", name,
            "fetch.max.wait.ms", 5000, "metric.reporters", ""));
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(args.subList(3, args.size()));
            while (running.contains(name)) consumer.poll(Duration.ofSeconds(2));
        } catch (RuntimeException error) {
            error.printStackTrace();
            System.out.println("{\"event\": \"failed\", \"error\": \"" + error.getClass().getSimpleName() + "\"}");
        }
    }
}

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Workers with Kafka's Java share consumer. workers.ts describes the commands. */
public class ShareWorkers {
  static class Group {
    final Set<String> finished = ConcurrentHashMap.newKeySet();
    final AtomicInteger runs = new AtomicInteger();
    final List<Thread> threads = new ArrayList<>();
    volatile boolean isClosing;

    Group(String bootstrap, String topic, int workers, int pollRecords, int jobMs) {
      Map<String, Object> config = new HashMap<>(
          Map.of("bootstrap.servers", bootstrap, "group.id", topic, "max.poll.records", pollRecords));
      if (pollRecords == 1) config.put("share.acquire.mode", "record_limit");
      for (int n = 0; n < workers; n++) threads.add(new Thread(() -> work(config, topic, jobMs)));
      threads.forEach(Thread::start);
    }

    void work(Map<String, Object> config, String topic, int jobMs) {
      try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of(topic));
        while (!isClosing) {
          for (var job : consumer.poll(Duration.ofSeconds(1))) {
            Thread.sleep(jobMs);
            runs.incrementAndGet();
            finished.add(job.partition() + " " + job.offset());
          }
        }
      } catch (Exception error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
      }
    }
  }

  public static void main(String[] args) throws Exception {
    Map<String, Group> groups = new HashMap<>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      if (words[0].equals("open")) {
        int workers = Integer.parseInt(words[3]), pollRecords = Integer.parseInt(words[4]);
        groups.put(words[1], new Group(words[1], words[2], workers, pollRecords, Integer.parseInt(words[5])));
      }
      Group group = groups.get(words[1]);
      if (words[0].equals("close")) {
        group.isClosing = true;
        for (Thread thread : group.threads) thread.join();
      }
      System.out.printf("{\"finished\":%d,\"runs\":%d}%n", group.finished.size(), group.runs.get());
    }
    Runtime.getRuntime().halt(0);
  }
}

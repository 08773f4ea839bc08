import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Properties;
import kafka.server.KafkaConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Reads lines of NAME=VALUE, and prints for each whether a broker's configuration passes Kafka's checks at startup. */
public class StartupVerdicts {
    public static void main(String[] args) throws Exception {
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null; ) {
            var properties = new Properties();
            properties.put("process.roles", "broker,controller");
            properties.put("node.id", "1");
            properties.put("listeners", "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093");
            properties.put("controller.listener.names", "CONTROLLER");
            properties.put("controller.quorum.voters", "1@127.0.0.1:9093");
            var setting = line.split("=", 2);
            properties.put(setting[0], setting[1]);
            try {
                // The log manager checks the defaults of topics when it is created.
                var defaults = KafkaConfig.fromProps(properties, false).extractLogConfigMap();
                LogConfig.validateBrokerLogConfigValues(defaults, false);
                new LogConfig(defaults);
                System.out.println("verdict +");
            } catch (RuntimeException refused) {
                System.out.println("verdict c");
            }
        }
    }
}

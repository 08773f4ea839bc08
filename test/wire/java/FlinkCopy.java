import java.io.FileReader;
import java.util.Properties;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.ConfigurationUtils;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies the topic "source" to "target" exactly once. The argument is a file with the configuration of Flink. */
public class FlinkCopy {
  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.load(new FileReader(args[0]));
    var bootstrap = properties.getProperty("bootstrap.servers");
    var source = KafkaSource.<String>builder()
        .setBootstrapServers(bootstrap)
        .setTopics("source")
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();
    var sink = KafkaSink.<String>builder()
        .setBootstrapServers(bootstrap)
        .setRecordSerializer(KafkaRecordSerializationSchema.builder()
            .setTopic("target")
            .setValueSerializationSchema(new SimpleStringSchema())
            .build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix("copy")
        .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(properties.getProperty("naming")))
        // Flink's default of an hour exceeds the default of transaction.max.timeout.ms, as it does with Kafka.
        .setProperty("transaction.timeout.ms", "900000")
        .build();
    var flink = StreamExecutionEnvironment.createLocalEnvironment(1, ConfigurationUtils.createConfiguration(properties));
    flink.fromSource(source, WatermarkStrategy.noWatermarks(), "source").sinkTo(sink);
    flink.execute();
  }
}

import static org.apache.spark.sql.functions.lit;

import java.io.FileReader;
import java.util.Properties;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/**
 * Copies the topic "source" to "target" with Structured Streaming. The argument is a file of properties. With
 * `repeat=true`, a query ends at the end of the topic, and the next starts from the earliest offsets again. The key of
 * a copy is the number of its query.
 */
public class SparkQueries {
  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.load(new FileReader(args[0]));
    var bootstrap = properties.getProperty("bootstrap.servers");
    var repeats = Boolean.parseBoolean(properties.getProperty("repeat"));
    var directory = System.getProperty("java.io.tmpdir");
    var spark = SparkSession.builder()
        .master("local[1]")
        .config("spark.driver.host", "127.0.0.1")
        .config("spark.driver.bindAddress", "127.0.0.1")
        .config("spark.ui.enabled", false)
        .config("spark.log.level", "WARN")
        .config("spark.sql.warehouse.dir", directory + "/warehouse")
        .getOrCreate();
    for (var query = 0; ; query++) {
      spark.readStream()
          .format("kafka")
          .option("kafka.bootstrap.servers", bootstrap)
          .option("subscribe", "source")
          .option("startingOffsets", "earliest")
          .option("failOnDataLoss", true)
          .load()
          .select("partition", "value")
          .withColumn("key", lit(String.valueOf(query)))
          .writeStream()
          .format("kafka")
          .option("kafka.bootstrap.servers", bootstrap)
          .option("topic", "target")
          .option("checkpointLocation", directory + "/query-" + query)
          .trigger(repeats ? Trigger.AvailableNow() : Trigger.ProcessingTime(200))
          .start()
          .awaitTermination();
    }
  }
}

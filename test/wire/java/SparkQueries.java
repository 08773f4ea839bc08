import java.io.FileReader;
import java.util.Properties;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** Copies the topic "source" to "target" with Structured Streaming. The argument is a file of properties. */
public class SparkQueries {
  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.load(new FileReader(args[0]));
    var bootstrap = properties.getProperty("bootstrap.servers");
    var directory = System.getProperty("java.io.tmpdir");
    var spark = SparkSession.builder()
        .master("local[1]")
        .config("spark.driver.host", "127.0.0.1")
        .config("spark.driver.bindAddress", "127.0.0.1")
        .config("spark.ui.enabled", false)
        .config("spark.log.level", "WARN")
        .config("spark.sql.warehouse.dir", directory + "/warehouse")
        .getOrCreate();
    spark.readStream()
        .format("kafka")
        .option("kafka.bootstrap.servers", bootstrap)
        .option("subscribe", "source")
        .option("startingOffsets", "earliest")
        .option("failOnDataLoss", true)
        .load()
        .select("key", "value")
        .writeStream()
        .format("kafka")
        .option("kafka.bootstrap.servers", bootstrap)
        .option("topic", "target")
        .option("checkpointLocation", directory + "/copy")
        .trigger(Trigger.ProcessingTime(200))
        .start()
        .awaitTermination();
  }
}

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.*;
import java.util.HexFormat;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.utils.Utils;

/** Encodes messages with Kafka's own classes. Reads a JSON list of {type, version, json}, and prints a list of hex. */
public class Encode {
  public static void main(String[] args) throws Exception {
    ObjectMapper mapper = new ObjectMapper().setNodeFactory(new WholeDoubles());
    ArrayNode encoded = mapper.createArrayNode();
    for (JsonNode message : mapper.readTree(System.in)) {
      String type = message.get("type").asText();
      short version = message.get("version").shortValue();
      try {
        var bytes = MessageUtil.toByteBufferAccessor(read(type, version, message.get("json")), version);
        encoded.add(HexFormat.of().formatHex(Utils.toArray(bytes.buffer())));
      } catch (Exception error) {
        System.err.println(type + " v" + version + ": " + (error.getCause() == null ? error : error.getCause()));
        System.exit(1);
      }
    }
    mapper.writeValue(System.out, encoded);
  }

  static Message read(String type, short version, JsonNode json) throws Exception {
    String name = "org.apache.kafka.common.message." + type + (type.matches(".*(Request|Response|Header)") ? "Data" : "");
    if (json.isNull()) return (Message) Class.forName(name).getConstructor().newInstance();
    var read = Class.forName(name + "JsonConverter").getMethod("read", JsonNode.class, short.class);
    return (Message) read.invoke(null, json, version);
  }

  /** JavaScript writes 1.0 as 1, which Kafka would reject for a float64. */
  static class WholeDoubles extends JsonNodeFactory {
    @Override public NumericNode numberNode(int value) {
      return new IntNode(value) {
        @Override public boolean isFloatingPointNumber() { return true; }
      };
    }

    @Override public NumericNode numberNode(long value) {
      return new LongNode(value) {
        @Override public boolean isFloatingPointNumber() { return true; }
      };
    }
  }
}

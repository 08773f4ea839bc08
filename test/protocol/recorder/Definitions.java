import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;

/** Reads a JSON list of message types, and prints the definitions that kafka-clients has of them, by type. */
public class Definitions {
  public static void main(String[] args) throws Exception {
    ObjectMapper mapper = new ObjectMapper().enable(JsonParser.Feature.ALLOW_COMMENTS);
    ObjectNode definitions = mapper.createObjectNode();
    for (String type : mapper.readValue(System.in, String[].class)) {
      var file = ClassLoader.getSystemResourceAsStream("common/message/" + type + ".json");
      if (file != null) definitions.set(type, mapper.readTree(file));
    }
    mapper.writeValue(System.out, definitions);
  }
}

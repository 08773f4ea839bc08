import com.google.protobuf.DynamicMessage;
import com.google.protobuf.TextFormat;
import io.confluent.kafka.schemaregistry.ParsedSchema;
import io.confluent.kafka.schemaregistry.avro.AvroSchema;
import io.confluent.kafka.schemaregistry.avro.AvroSchemaProvider;
import io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import io.confluent.kafka.schemaregistry.client.SchemaRegistryClient;
import io.confluent.kafka.schemaregistry.client.rest.RestService;
import io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;
import io.confluent.kafka.schemaregistry.protobuf.ProtobufSchema;
import io.confluent.kafka.schemaregistry.protobuf.ProtobufSchemaProvider;
import io.confluent.kafka.serializers.KafkaAvroDeserializer;
import io.confluent.kafka.serializers.KafkaAvroSerializer;
import io.confluent.kafka.serializers.protobuf.KafkaProtobufDeserializer;
import io.confluent.kafka.serializers.protobuf.KafkaProtobufSerializer;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.io.DecoderFactory;

/**
 * Uses Confluent's Java client with schemas that refer to others, and prints lines of NAME=RESULT.
 * Arguments: the registry's address, and an Avro and a Protobuf value of a different client in hex.
 */
public class RegistryClient {
  static final HexFormat hex = HexFormat.of();
  static String url;

  public static void main(String[] args) throws Exception {
    url = args[0];
    avro(hex.parseHex(args[1]));
    protobuf(hex.parseHex(args[2]));
    json();
  }

  static void avro(byte[] foreign) throws Exception {
    String address = """
      {"type":"record","name":"Address","namespace":"geo","fields":[{"name":"city","type":"string"}]}""";
    String order = """
      {"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"address","type":"geo.Address"}]}""";
    var client = newClient();
    client.register("address-avro", new AvroSchema(address));
    var references = List.of(new SchemaReference("geo.Address", "address-avro", 1));
    ParsedSchema schema = client.parseSchema("AVRO", order, references).orElseThrow();
    client.register("avro-value", schema);

    var type = ((AvroSchema) schema).rawSchema();
    var json = DecoderFactory.get().jsonDecoder(type, "{\"id\":9007199254740993,\"address\":{\"city\":\"Oslo\"}}");
    var config = Map.of("schema.registry.url", url, "auto.register.schemas", false);
    byte[] written = new KafkaAvroSerializer(newClient(), config).serialize("avro", new GenericDatumReader<>(type).read(null, json));
    var deserializer = new KafkaAvroDeserializer(newClient(), config);
    print("avro.written", hex.formatHex(written));
    print("avro.own", deserializer.deserialize("avro", written));
    print("avro.foreign", deserializer.deserialize("avro", foreign));
    client.updateCompatibility("avro-value", "FULL");
    print("avro.level", client.getCompatibility("avro-value"));
    print("avro.compatible", client.testCompatibility("avro-value", new AvroSchema("\"int\"")));
    print("avro.latest", client.getLatestSchemaMetadata("avro-value").getVersion());
    try {
      client.register("avro-value", new AvroSchema("\"int\""));
    } catch (RestClientException refusal) {
      print("avro.refused", refusal.getStatus());
    }
  }

  /** The serializer registers the imported file by itself, and does not count the map in the index of the message. */
  static void protobuf(byte[] foreign) throws Exception {
    String address = "syntax = \"proto3\"; package geo; message Address { string city = 1; }";
    String shop = """
      syntax = "proto3";
      import "address.proto";
      message Shop {
        map<string, int32> stock = 1;
        message Order { int64 id = 1; geo.Address address = 2; }
      }""";
    var references = List.of(new SchemaReference("address.proto", "address.proto", 1));
    var order = new ProtobufSchema(shop, references, Map.of("address.proto", address), null, null).newMessageBuilder("Shop.Order");
    TextFormat.merge("id: 9007199254740993 address { city: 'Oslo' }", order);

    var config = Map.of("schema.registry.url", url);
    byte[] written = new KafkaProtobufSerializer<DynamicMessage>(newClient(), config).serialize("protobuf", order.build());
    var deserializer = new KafkaProtobufDeserializer<DynamicMessage>(newClient(), config);
    print("protobuf.written", hex.formatHex(written));
    print("protobuf.own", TextFormat.shortDebugString(deserializer.deserialize("protobuf", written)));
    print("protobuf.foreign", TextFormat.shortDebugString(deserializer.deserialize("protobuf", foreign)));
  }

  /** The jars have no serializer for JSON Schema, so only the schemas make the round trip. */
  static void json() throws Exception {
    var rest = new RestService(url);
    rest.registerSchema("{\"type\":\"string\"}", "JSON", List.of(), "city-json");
    var references = List.of(new SchemaReference("city.json", "city-json", 1));
    var found = rest.getId(rest.registerSchema("{\"$ref\":\"city.json\"}", "JSON", references, "json-value"));
    var reference = found.getReferences().get(0);
    print("json.schema", found.getSchemaString());
    print("json.referenced", rest.getVersion(reference.getSubject(), reference.getVersion()).getSchema());
  }

  /** Each has its own cache, so that every lookup reaches the registry. */
  static SchemaRegistryClient newClient() {
    return new CachedSchemaRegistryClient(List.of(url), 100, List.of(new AvroSchemaProvider(), new ProtobufSchemaProvider()), Map.of());
  }

  static void print(String name, Object result) {
    System.out.println(name + "=" + result);
  }
}

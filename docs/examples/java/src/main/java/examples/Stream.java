// Streams the answer of a model from a step. The first run fails halfway, and Stet takes it back.
// Set INGRESS_URL if the ingress is not at http://localhost:8080.
// With tenants, give the service the metadata stet.scope = "confined", to keep streams apart.
//
//   curl localhost:8080/Writer/answer --json '"ada"'    # "Ship it today"
//   curl localhost:8080/stet.streams/answers/ada    # ["Do"," not",{"stet":"reset","drop":2},"Ship"
//   curl 'localhost:8080/stet.streams/answers/ada?view=committed'    # ["Ship"," it"," today"]
package examples;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.restate.common.Request;
import dev.restate.common.Target;
import dev.restate.sdk.Context;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.Name;
import dev.restate.sdk.annotation.Service;
import dev.restate.sdk.endpoint.Endpoint;
import dev.restate.sdk.http.vertx.RestateHttpServer;
import dev.restate.serde.TypeTag;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;

@Service
@Name("Writer")
public class Stream {
  private static final String INGRESS_URL =
      System.getenv().getOrDefault("INGRESS_URL", "http://localhost:8080");
  private static final HttpClient HTTP =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final AtomicInteger RUNS = new AtomicInteger();

  public record Written(String text, String draft, int messages) {}

  /** Throws if Stet refuses, which also ends a run that a later one has replaced. */
  private static String post(String path, List<String> messages) throws Exception {
    HttpRequest request =
        HttpRequest.newBuilder(URI.create(INGRESS_URL + path))
            .header("content-type", "application/json")
            .timeout(Duration.ofMinutes(1))
            .POST(HttpRequest.BodyPublishers.ofString(JSON.writeValueAsString(messages)))
            .build();
    HttpResponse<String> response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
    if (response.statusCode() >= 300) throw new IOException(response.body());
    return response.body();
  }

  private static Written writeDraft(String begin) throws Exception {
    JsonNode draft = JSON.readTree(post(begin, List.of()));
    // Simulates a model whose first answer breaks off.
    boolean fails = RUNS.incrementAndGet() == 1;
    List<String> tokens = fails ? List.of("Do", " not") : List.of("Ship", " it", " today");
    for (String token : tokens) post(draft.get("path").asText(), List.of(token));
    if (fails) throw new IOException("the model has hung up");
    return new Written(String.join("", tokens), draft.get("id").asText(), tokens.size());
  }

  private static Request<Object, JsonNode> stream(String user, String handler, Object parameter) {
    Target target = Target.virtualObject("stet.streams", "answers/" + user, handler);
    return Request.of(target, TypeTag.of(Object.class), TypeTag.of(JsonNode.class), parameter);
  }

  @Handler
  public String answer(Context context, String user) {
    String begin = context.call(stream(user, "open", Map.of())).await().get("begin").asText();
    // If the step fails for good, the end of the invocation discards its draft.
    Written written = context.run("ask model", Written.class, () -> writeDraft(begin));
    Object commit = Map.of("draft", written.draft(), "messages", written.messages());
    context.call(stream(user, "commit", commit)).await();
    return written.text();
  }

  public static void main(String[] arguments) {
    RestateHttpServer.listen(Endpoint.bind(new Stream()));
  }
}

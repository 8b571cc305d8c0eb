// Streams the answer of a model from a step. The first run fails halfway, and Stet takes it back.
// Set INGRESS_URL if the ingress is not at http://localhost:8080.
// With tenants, give the service the metadata stet.scope = "confined", to keep streams apart.
//
//   curl localhost:8080/Writer/answer --json '"ada"'    # "Ship it today"
//   curl localhost:8080/stet.streams/answers/ada    # ["Do"," not",{"stet":"reset","drop":2},"Ship"
//   curl 'localhost:8080/stet.streams/answers/ada?view=committed'    # ["Ship"," it"," today"]
package stream

import dev.restate.common.Request
import dev.restate.common.Target
import dev.restate.sdk.endpoint.definition.HandlerDefinition
import dev.restate.sdk.endpoint.definition.HandlerType
import dev.restate.sdk.endpoint.definition.ServiceDefinition
import dev.restate.sdk.endpoint.definition.ServiceType
import dev.restate.sdk.http.vertx.RestateHttpServer
import dev.restate.sdk.kotlin.Context
import dev.restate.sdk.kotlin.HandlerRunner
import dev.restate.sdk.kotlin.endpoint.endpoint
import dev.restate.sdk.kotlin.runBlock
import dev.restate.serde.kotlinx.KotlinSerializationSerdeFactory
import dev.restate.serde.kotlinx.jsonSerde
import java.net.URI
import java.net.http.HttpClient
import java.net.http.HttpRequest
import java.net.http.HttpResponse
import java.time.Duration
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.future.await
import kotlinx.serialization.json.*

private val stetUrl = System.getenv("INGRESS_URL") ?: "http://localhost:8080"
private val http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()
private val runs = AtomicInteger()

/** Simulates a model whose first answer breaks off. */
private fun askModel() = sequence {
  val fails = runs.incrementAndGet() == 1
  yieldAll(if (fails) listOf("Do", " not") else listOf("Ship", " it", " today"))
  check(!fails) { "the model has hung up" }
}

/** Throws if Stet refuses, which also ends a run that a later one has replaced. */
private suspend fun post(path: String, vararg messages: String): String {
  val request = HttpRequest.newBuilder(URI.create(stetUrl + path))
      .header("content-type", "application/json")
      .timeout(Duration.ofMinutes(1))
      .POST(HttpRequest.BodyPublishers.ofString(JsonArray(messages.map { JsonPrimitive(it) }).toString()))
  val response = http.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString()).await()
  check(response.statusCode() < 300) { response.body() }
  return response.body()
}

private fun JsonObject.text(name: String) = getValue(name).jsonPrimitive.content

private suspend fun writeDraft(begin: String): JsonObject {
  val draft = Json.parseToJsonElement(post(begin)).jsonObject
  val tokens = mutableListOf<String>()
  for (token in askModel()) {
    post(draft.text("path"), token)
    tokens += token
  }
  return buildJsonObject {
    put("text", tokens.joinToString(""))
    put("draft", draft.text("id"))
    put("messages", tokens.size)
  }
}

private val members = jsonSerde<JsonObject>()

private fun stream(user: String, handler: String, parameter: Map<String, JsonElement>) =
    Request.of(Target.virtualObject("stet.streams", "answers/$user", handler), members, members, JsonObject(parameter))

private val answer = HandlerRunner.of(KotlinSerializationSerdeFactory()) { context: Context, user: String ->
  val begin = context.call(stream(user, "open", emptyMap())).await().text("begin")
  // If the step fails for good, the end of the invocation discards its draft.
  val written = context.runBlock("ask model") { writeDraft(begin) }
  context.call(stream(user, "commit", written - "text")).await()
  written.text("text")
}

fun main() {
  val text = jsonSerde<String>()
  val handlers = listOf(HandlerDefinition.of("answer", HandlerType.SHARED, text, text, answer))
  val writer = ServiceDefinition.of("Writer", ServiceType.SERVICE, handlers)
  RestateHttpServer.listen(endpoint { bind(writer) })
}

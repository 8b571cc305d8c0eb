// Limits one step with a permit. The step fails twice, and each try counts against the rate.
//
//   stet rules set sms --rate 3/1h --burst 3 --max-waiting 0
//   curl localhost:8080/Sms/deliver --json '"ada"'    # "sent to ada on try 3"
//   curl localhost:8080/Sms/deliver --json '"bob"'    # "code":429
package permit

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
import java.util.concurrent.atomic.AtomicInteger

private val tries = AtomicInteger()

/** Simulates a gateway for text messages that fails twice. */
private fun sendText(user: String): String {
  val count = tries.incrementAndGet()
  check(count >= 3) { "the gateway is busy" }
  return "sent to $user on try $count"
}

private val text = jsonSerde<String>()

private fun limits(handler: String, parameter: Map<String, String>) =
    Request.of(Target.service("stet.limits", handler), jsonSerde<Map<String, String>>(), text, parameter)

private val deliver = HandlerRunner.of(KotlinSerializationSerdeFactory()) { context: Context, user: String ->
  val permit = context.call(limits("acquire", mapOf("limit" to "sms/$user"))).await()
  val receipt = context.runBlock("send text") { sendText(user) }
  // If the step fails for good, the end of the invocation frees the permit.
  context.send(limits("release", mapOf("permit" to permit)))
  receipt
}

fun main() {
  val handlers = listOf(HandlerDefinition.of("deliver", HandlerType.SHARED, text, text, deliver))
  val sms = ServiceDefinition.of("Sms", ServiceType.SERVICE, handlers)
  RestateHttpServer.listen(endpoint { bind(sms) })
}

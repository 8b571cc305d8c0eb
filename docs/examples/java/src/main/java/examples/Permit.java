// Limits one step with a permit. The step fails twice, and each try counts against the rate.
//
//   stet rules set sms --rate 3/1h --burst 3 --max-waiting 0
//   curl localhost:8080/Sms/deliver --json '"ada"'    # "sent to ada on try 3"
//   curl localhost:8080/Sms/deliver --json '"bob"'    # "code":429
package examples;

import dev.restate.common.Request;
import dev.restate.common.Target;
import dev.restate.sdk.Context;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.Name;
import dev.restate.sdk.annotation.Service;
import dev.restate.sdk.endpoint.Endpoint;
import dev.restate.sdk.http.vertx.RestateHttpServer;
import dev.restate.serde.TypeTag;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;

@Service
@Name("Sms")
public class Permit {
  private static final AtomicInteger TRIES = new AtomicInteger();

  /** Simulates a gateway for text messages that fails twice. */
  private static String sendText(String user) {
    int tries = TRIES.incrementAndGet();
    if (tries < 3) throw new IllegalStateException("the gateway is busy");
    return "sent to " + user + " on try " + tries;
  }

  private static Request<Object, String> limits(String handler, Object parameter) {
    Target target = Target.service("stet.limits", handler);
    return Request.of(target, TypeTag.of(Object.class), TypeTag.of(String.class), parameter);
  }

  @Handler
  public String deliver(Context context, String user) {
    String permit = context.call(limits("acquire", Map.of("limit", "sms/" + user))).await();
    String receipt = context.run("send text", String.class, () -> sendText(user));
    // If the step fails for good, the end of the invocation frees the permit.
    context.send(limits("release", Map.of("permit", permit)));
    return receipt;
  }

  public static void main(String[] arguments) {
    RestateHttpServer.listen(Endpoint.bind(new Permit()));
  }
}

package client;

import com.google.protobuf.Value;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import sample.CounterGrpc;
import sample.GreeterGrpc;
import shop.CancelRequest;
import shop.Item;
import shop.Order;
import shop.OrdersGrpc;
import shop.PlaceOrderRequest;
import stet.ingress.v1.IngressGrpc;
import stet.ingress.v1.IngressOuterClass.CallRequest;
import stet.ingress.v1.IngressOuterClass.Payload;
import stet.ingress.v1.IngressOuterClass.Target;

/** Calls the sample services with generated code; prints what `clients.ts` expects. */
public final class Main {
  private static final String KEY = "java";
  private static final Metadata.Key<String> STET_KEY =
      Metadata.Key.of("stet-key", Metadata.ASCII_STRING_MARSHALLER);

  public static void main(String[] arguments) {
    ManagedChannel channel =
        ManagedChannelBuilder.forTarget(arguments[0]).usePlaintext().build();
    String greeting =
        GreeterGrpc.newBlockingStub(channel).greet(text("Ada")).getStringValue();
    System.out.println("greeting: " + greeting.split(",")[0]);

    CounterGrpc.CounterBlockingStub counter = CounterGrpc.newBlockingStub(channel);
    Metadata metadata = new Metadata();
    metadata.put(STET_KEY, KEY);
    Value count =
        counter
            .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(metadata))
            .add(number(5));
    System.out.println("count: " + (int) count.getNumberValue());

    Target target =
        Target.newBuilder().setService("Counter").setKey(KEY).setHandler("add").build();
    CallRequest call =
        CallRequest.newBuilder()
            .setTarget(target)
            .setInput(Payload.newBuilder().setJson(number(7)))
            .build();
    Value output = IngressGrpc.newBlockingStub(channel).call(call).getOutput().getJson();
    System.out.println("by name: " + (int) output.getNumberValue());

    try {
      counter.add(number(1));
    } catch (StatusRuntimeException error) {
      System.out.println("without a key: " + error.getStatus().getCode());
    }
    callContract(OrdersGrpc.newBlockingStub(channel));
    // Trailers that are too long end the connection, with all other calls on it.
    System.out.println("connection: " + channel.getState(false));
    channel.shutdownNow();
  }

  /** The messages are those of `orders.proto`, and a field has the key. */
  private static void callContract(OrdersGrpc.OrdersBlockingStub client) {
    PlaceOrderRequest request =
        PlaceOrderRequest.newBuilder()
            .setOrderId(KEY)
            .addItems(Item.newBuilder().setProduct("tea").setPriceCents(9007199254740993L))
            .addItems(Item.newBuilder().setProduct("cup").setPriceCents(2))
            .build();
    Order order = client.placeOrder(request);
    System.out.println("order: " + order.getTotalCents() + " " + order.getState());

    client.cancel(CancelRequest.newBuilder().setOrderId(KEY).build());
    System.out.println("cancelled");

    try {
      // The error names it.
      client.cancel(CancelRequest.newBuilder().setOrderId("あ".repeat(1000)).build());
    } catch (StatusRuntimeException error) {
      System.out.println("unknown order: " + error.getStatus().getCode());
    }
  }

  private static Value text(String value) {
    return Value.newBuilder().setStringValue(value).build();
  }

  private static Value number(double value) {
    return Value.newBuilder().setNumberValue(value).build();
  }
}

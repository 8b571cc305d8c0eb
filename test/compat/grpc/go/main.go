// Calls the sample services with generated code; prints what clients.ts expects.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"stet.test/client/ingress"
	"stet.test/client/orders"
	"stet.test/client/sample"
)

const (
	key     = "go"
	timeout = 30 * time.Second
)

func main() {
	connection, err := grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err)
	defer connection.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	greeting, err := sample.NewGreeterClient(connection).Greet(ctx, structpb.NewStringValue("Ada"))
	check(err)
	fmt.Println("greeting:", strings.Split(greeting.GetStringValue(), ",")[0])

	counter := sample.NewCounterClient(connection)
	keyed := metadata.AppendToOutgoingContext(ctx, "stet-key", key)
	count, err := counter.Add(keyed, structpb.NewNumberValue(5))
	check(err)
	fmt.Println("count:", count.GetNumberValue())

	name := key
	result, err := ingress.NewIngressClient(connection).Call(ctx, &ingress.CallRequest{
		Target: &ingress.Target{Service: "Counter", Key: &name, Handler: "add"},
		Input:  &ingress.Payload{Form: &ingress.Payload_Json{Json: structpb.NewNumberValue(7)}},
	})
	check(err)
	fmt.Println("by name:", result.GetOutput().GetJson().GetNumberValue())

	_, err = counter.Add(ctx, structpb.NewNumberValue(1))
	if status.Code(err) == codes.InvalidArgument {
		fmt.Println("without a key: INVALID_ARGUMENT")
	} else {
		fmt.Println("without a key:", err)
	}

	callContract(ctx, orders.NewOrdersClient(connection))
}

// The messages are those of orders.proto, and a field has the key.
func callContract(ctx context.Context, client orders.OrdersClient) {
	items := []*orders.Item{{Product: "tea", PriceCents: 9007199254740993}, {Product: "cup", PriceCents: 2}}
	order, err := client.PlaceOrder(ctx, &orders.PlaceOrderRequest{OrderId: key, Items: items})
	check(err)
	fmt.Println("order:", order.GetTotalCents(), order.GetState())

	_, err = client.Cancel(ctx, &orders.CancelRequest{OrderId: key})
	check(err)
	fmt.Println("cancelled")

	_, err = client.Cancel(ctx, &orders.CancelRequest{OrderId: "nobody's"})
	if status.Code(err) == codes.NotFound {
		fmt.Println("unknown order: NOT_FOUND")
	} else {
		fmt.Println("unknown order:", err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

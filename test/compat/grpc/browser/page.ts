// What a page does that calls handlers, with two libraries; says a line for each fact.
import type { DescMessage, DescMethodServerStreaming, MessageShape } from "@bufbuild/protobuf";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { ValueSchema } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import * as grpcWeb from "grpc-web";
import { Health, HealthCheckResponse_ServingStatus as Status } from "./generated/health_pb";
import { Ingress } from "./generated/ingress_pb";
import { Counter, Greeter } from "./generated/sample_pb";

const KEY = "browser";

async function callAll(baseUrl: string): Promise<readonly string[]> {
  const transport = createGrpcWebTransport({ baseUrl });
  const text = (value: string) => create(ValueSchema, { kind: { case: "stringValue", value } });
  const number = (value: number) => create(ValueSchema, { kind: { case: "numberValue", value } });
  let id = "";
  const onHeader = (headers: Headers) => {
    id = headers.get("x-restate-id") ?? "not readable";
  };
  const greeting = await createClient(Greeter, transport).greet(text("Ada"), { onHeader });
  const counter = createClient(Counter, transport);
  const count = await counter.add(number(5), { headers: { "stet-key": KEY } });
  const target = { service: "Counter", key: KEY, handler: "add" };
  const input = { form: { case: "json", value: number(7) } } as const;
  const { output } = await createClient(Ingress, transport).call({ target, input });
  const error = await counter.add(number(1)).catch(ConnectError.from);
  return [
    `greeting: ${String(greeting.kind.value).split(",")[0]}`,
    `count: ${count.kind.value}`,
    `by name: ${output?.form.case === "json" ? output.form.value.kind.value : "no JSON"}`,
    `without a key: ${error instanceof ConnectError ? Code[error.code] : "no error"}`,
    `id: ${id.slice(0, 4)}`,
    `stream: ${await firstOf(createClient(Health, transport).watch({ service: "Counter" }))}`,
    `stream as text: ${await firstAsText(baseUrl)}`,
  ];
}

async function firstOf(answers: AsyncIterable<{ readonly status: Status }>): Promise<string> {
  for await (const { status } of answers) return Status[status];
  return "no answer";
}

/** The same with the first library for this, which asks for text to see answers as they come. */
function firstAsText(baseUrl: string): Promise<string> {
  const client = new grpcWeb.GrpcWebClientBase({ format: "text" });
  const method = descriptorOf(Health.method.watch);
  const request = create(Health.method.watch.input, { service: "Counter" });
  const url = `${baseUrl}/${Health.typeName}/Watch`;
  return new Promise((resolve, reject) => {
    const stream = client.serverStreaming(url, request, {}, method);
    stream.on("error", reject);
    stream.on("data", ({ status }) => {
      stream.cancel();
      resolve(Status[status]);
    });
  });
}

function descriptorOf<I extends DescMessage, O extends DescMessage>(
  method: DescMethodServerStreaming<I, O>,
): grpcWeb.MethodDescriptor<MessageShape<I>, MessageShape<O>> {
  return new grpcWeb.MethodDescriptor(
    `/${method.parent.typeName}/${method.name}`,
    grpcWeb.MethodType.SERVER_STREAMING,
    Object as never,
    Object as never,
    (message: MessageShape<I>) => toBinary(method.input, message),
    (bytes: Uint8Array) => fromBinary(method.output, bytes),
  );
}

Object.assign(globalThis, { callAll });

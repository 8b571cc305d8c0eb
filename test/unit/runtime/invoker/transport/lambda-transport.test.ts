import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { TurnTime } from "#fixtures/turn-time";
import { LambdaTransport } from "#runtime/invoker/transport/lambda/lambda-transport";
import { FakeNode } from "../fake-node.ts";

test.each([
  ["does not fail while Lambda finishes other calls", true, 0],
  ["fails if Lambda finishes none", false, 1],
])("a call that is refused eight times %s", async (_, finishesOthers, failures) => {
  const node = new FakeNode();
  const time = new TurnTime();
  const credentials = { accessKeyId: "id", secretAccessKey: "key", sessionToken: undefined };
  const transport = new LambdaTransport({
    arn: "arn:aws:lambda:eu-west-1:123456789012:function:Narrow:1",
    region: "eu-west-1",
    endpoint: "http://127.0.0.1:1",
    connect: () => node.transport,
    credentials: () => ({ get: async () => credentials, forget: () => undefined }),
    compressFromBytes: undefined,
    clock: time,
    scheduler: time,
    jitter: () => 0,
  });
  const failed: string[] = [];
  const ignore = () => undefined;
  const whenSendable = () => undefined;
  const call = (path: string) => {
    const onError = () => void failed.push(path);
    const handlers = { onHead: ignore, onData: ignore, onEnd: ignore, onError };
    transport.open({ method: "POST", path, headers: [], whenSendable }, handlers).end();
  };
  const nextSend = async () => {
    while (node.streams.length === 0) await turn();
    const stream = node.streams.shift();
    expect(stream?.request.whenSendable).toBe(whenSendable);
    return async (status: number) => {
      stream?.answer(status);
      await turn();
    };
  };

  call("/unlucky");
  for (let refusals = 0; refusals < 8; refusals++) {
    const answer = await nextSend();
    if (finishesOthers) {
      call("/other");
      await (await nextSend())(500);
    }
    await answer(429);
  }

  expect(failed.filter((path) => path === "/unlucky")).toHaveLength(failures);
  await transport.close();
  time.stop();
});

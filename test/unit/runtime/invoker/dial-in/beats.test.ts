import { beforeAll, expect, test } from "vitest";
import { loadProtobufCodecs } from "#core/messages/message";
import { DialIns, dialInPartCodec } from "#runtime/invoker/index";

beforeAll(loadProtobufCodecs);

const BEAT = new Uint8Array(0);

/** What handlers send, one part at a time. */
class Sent implements AsyncIterator<Uint8Array> {
  readonly #parts: Uint8Array[] = [];
  #wake: ((result: IteratorResult<Uint8Array>) => void) | undefined;

  send(value: Uint8Array): void {
    if (this.#wake === undefined) this.#parts.push(value);
    else this.#wake({ value });
    this.#wake = undefined;
  }

  next(): Promise<IteratorResult<Uint8Array>> {
    const value = this.#parts.shift();
    if (value !== undefined) return Promise.resolve({ value });
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

test("signs of life come back while a stream waits and while handlers work", async () => {
  const dialIns = new DialIns();
  const sent = new Sent();
  const { signal } = new AbortController();
  const received = dialIns.carry({ name: "away", process: "a" }, sent, signal, () => {});
  const heard: string[] = [];

  sent.send(BEAT);
  const whileWaiting = await received.next();
  const head = received.next();
  const transport = dialIns.transportTo("away");
  const request = transport.open(
    { method: "POST", path: "/invoke/Away/echo", headers: [] },
    {
      onHead: (status) => heard.push(`head ${status}`),
      onData: (data) => heard.push(Buffer.from(data).toString()),
      onEnd: () => heard.push("end"),
      onError: ({ message }) => heard.push(message),
    },
  );
  expect((await head).value?.length).toBeGreaterThan(0);
  const next = received.next();
  sent.send(BEAT);
  const whileWorking = await next;
  sent.send(dialInPartCodec.encode({ head: { status: 200 } }));
  sent.send(dialInPartCodec.encode({ data: Buffer.from("done") }));
  sent.send(dialInPartCodec.encode({ isEnd: true }));
  const end = await received.next();

  expect([whileWaiting.value?.length, whileWorking.value?.length]).toEqual([0, 0]);
  expect(heard).toEqual(["head 200", "done", "end"]);
  expect(end.done).toBe(true);
  request.reset();
  await transport.close();
});

test("a stream that handlers withdraw ends without a request", async () => {
  const [dialIns, sent] = [new DialIns(), new Sent()];
  const { signal } = new AbortController();
  const next = dialIns.carry({ name: "away", process: "a" }, sent, signal, () => {}).next();
  const wasConnected = dialIns.isConnected("away");

  sent.send(dialInPartCodec.encode({ isEnd: true }));

  expect([(await next).done, wasConnected, dialIns.isConnected("away")]).toEqual([
    true,
    true,
    false,
  ]);
});

// Streamed steps of `stet/client`, in a test server.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import * as restate from "@restatedev/restate-sdk";
import { rpc } from "@restatedev/restate-sdk-clients";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { type Draft, type HandlerStream, streamOf } from "#libraries/client/index";
import { applyResets, isReset } from "#libraries/page/index";
import { everyCrash, TestServer } from "#libraries/testing/index";
import { PartitionRouter } from "#runtime/partition/routing/partition-router";
import { StreamService } from "#runtime/streams/stream-service";

type Script = (stream: HandlerStream<unknown>, context: restate.Context) => Promise<unknown>;

const WAIT = { timeout: 50_000 };
let script: Script;
let url: string | undefined;
const writer = restate.service({
  name: "Writer",
  handlers: {
    write: (context: restate.Context, name: string) =>
      script(streamOf(context, name, { url }), context),
  },
});

let server: TestServer;
beforeAll(async () => {
  const settings = {
    STET_DEFAULT_NUM_PARTITIONS: "2",
    STET_STREAMS__MAX_APPEND_SIZE: "1024",
    STET_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "1ms",
  };
  server = await TestServer.start({ services: [writer], settings, logger: () => undefined });
});
afterAll(() => server.stop());
beforeEach(() => {
  url = server.baseUrl();
});

async function play(name: string, given: Script): Promise<unknown> {
  script = given;
  return server.client(writer).write(name);
}

/** Writes half an answer, and ends quietly with its signal, as the AI SDK does. */
async function stall({ append, signal }: Draft<unknown>): Promise<string> {
  append("half");
  await once(signal, "abort");
  return "half";
}

function untilHalf(name: string): Promise<void> {
  return expect.poll(() => server.messagesOf(name, "all"), WAIT).toEqual(["half"]);
}

test("a step that runs again leaves only its second answer, and pages agree", async () => {
  let runs = 0;
  const ask = async ({ append, flush }: Draft<unknown>) => {
    for (const message of ++runs === 1 ? ["No", "t"] : ["Yes", ["a list"]]) append(message);
    await flush();
    if (runs === 1) throw new Error("the model has hung up");
    return runs;
  };

  const result = await play("@acme/a b", async (stream) => {
    await stream.append("question");
    return stream.run("ask", ask, { reset: { type: "again" } });
  });

  const all = await server.messagesOf("@acme/a b", "all");
  const reset = { stet: "reset", drop: 2, type: "again" };
  expect([result, all]).toEqual([2, ["question", "No", "t", reset, "Yes", ["a list"]]]);
  expect(await server.messagesOf("@acme/a b")).toEqual(["question", "Yes", ["a list"]]);
  expect(applyResets(all.slice(0, 2), all.slice(2))).toEqual(["question", "Yes", ["a list"]]);
  expect(applyResets([], all.slice(2))).toEqual(["Yes", ["a list"]]);
});

test("batches keep their order, fit the bound, and count once if an answer is lost", async () => {
  let requests = 0;
  const proxy = createServer((request, response) => {
    const headers = Object.entries(request.headers).filter(([name]) => /^prod|-type$/.test(name));
    void text(request).then(async (body) => {
      const sent = { method: "POST", headers: headers as [string, string][], body };
      const answer = await fetch(server.baseUrl() + request.url, sent);
      if (++requests === 2) response.destroy();
      else response.writeHead(answer.status).end(await answer.text());
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/`;
  const numbers = Array.from({ length: 1_000 }, (_, index) => index);

  await play("many", (stream) =>
    stream.run("count", async ({ append }) => numbers.forEach(append)),
  );

  proxy.close().closeAllConnections();
  expect(await server.messagesOf("many", "all")).toEqual(numbers);
  expect(requests).toBeLessThan(20);
});

test.each([
  [false, ["sorry"]],
  [true, ["half", "sorry"]],
])(
  "cancelling ends the model's request while the handler goes on (keep: %s)",
  async (keep, rest) => {
    const name = `cancelled/${keep}`;
    let first: AbortSignal | undefined;
    script = async (stream) => {
      const ask = (draft: Draft<unknown>) => {
        first = draft.signal;
        return stall(draft);
      };
      await stream.run("ask", ask, { keep }).catch(() => undefined);
      await stream.run("excuse", async ({ append }) =>
        append(first?.aborted ? "sorry" : "running"),
      );
    };
    const sent = await server.ingress.serviceSendClient(writer).write(name);
    await untilHalf(name);

    const cancel = `${server.adminAPIBaseUrl()}/invocations/${sent.invocationId}/cancel`;
    await fetch(cancel, { method: "PATCH" });

    await expect.poll(() => server.messagesOf(name), WAIT).toEqual(rest);
  },
);

test("a kept draft has the messages that waited for their batch when the step failed", async () => {
  const ask = async ({ append }: Draft<unknown>) => {
    append("last words");
    throw new Error("the model has hung up");
  };

  await play("kept", (stream) =>
    stream.run("ask", ask, { keep: true, maxRetryAttempts: 1 }).catch(() => undefined),
  );

  expect(await server.messagesOf("kept")).toEqual(["last words"]);
});

test("the end of an attempt ends the model's request, and half a result does not count", async () => {
  const runs: Promise<string>[] = [];
  script = (stream) =>
    stream.run("ask", async (draft) => {
      if (runs.length > 0) return draft.append("whole");
      runs.push(stall(draft));
      await runs[0];
    });
  await server.ingress.serviceSendClient(writer).write("restarted");
  await untilHalf("restarted");

  await server.restart();

  expect(await runs[0]).toBe("half");
  await expect.poll(() => server.messagesOf("restarted"), WAIT).toEqual(["whole"]);
});

test.each([
  ["large", "x".repeat(2_000), /streams\.max-append-size/],
  ["forged", { stet: "reset", drop: 1 }, /only Stet can append/],
])("a %s message fails the step for good, without a second run", async (name, message, reason) => {
  let runs = 0;
  const ask = async ({ append }: Draft<unknown>) => {
    runs++;
    append("fine");
    append(message);
  };

  await expect(play(name, (stream) => stream.run("ask", ask))).rejects.toThrow(reason);

  expect([runs, await server.messagesOf(name)]).toEqual([1, []]);
});

test("a step whose stream is deleted fails for good", async () => {
  const ask = async ({ append }: Draft<unknown>) => {
    await fetch(`${url}/stet.streams/gone`, { method: "DELETE" });
    append("too late");
  };

  const asked = play("gone", (stream) => stream.run("ask", ask));

  await expect(asked).rejects.toThrow(/Stet refuses the step: .*gone/);
});

test("a step without Stet's address, or with a wrong one, says so and shows no token", async () => {
  const ask: Script = (stream) =>
    stream.run("ask", async () => "asked", { maxRetryAttempts: 1 }).catch(String);
  url = undefined;
  expect(await play("lost", ask)).toBe("asked");
  const unsent: Script = (stream, context) => {
    (context.request().attemptHeaders as Map<string, unknown>).delete("stet-ingress-url");
    return ask(stream, context);
  };
  expect(await play("lost", unsent)).toContain("has sent none. Set STET_INGRESS_URL");
  const wrong = "answers the step with 40\\d, and not as Stet's ingress. Check";
  vi.stubEnv("STET_INGRESS_URL", server.adminAPIBaseUrl());
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await play("lost", ask)).toMatch(new RegExp(`${wrong} STET_INGRESS_URL$`));
  url = server.adminAPIBaseUrl();
  expect(await play("lost", ask)).toMatch(new RegExp(`${wrong} the option url$`));
});

test("the other calls reach their handlers, and a stream expires in the test's time", async () => {
  const seen = await play("calls", async (stream) => {
    await stream.create({ ttl: "1h" });
    const { offset } = await stream.append(1, [2]);
    await stream.run("ask", async ({ append }) => append(3));
    await stream.close();
    const pages = [await stream.read(), await stream.read(offset)];
    return { pages, path: (await stream.share({ expires_in: "1m" })).path };
  });
  expect(seen).toMatchObject({
    pages: [{ messages: [1, [2], 3] }, { messages: [3], closed: true }],
  });
  const open = async () => (await fetch(url + (seen as { path: string }).path)).status;

  await server.time.advance("30m");
  expect([await open(), await server.messagesOf("calls")]).toEqual([401, [1, [2], 3]]);
  await server.time.advance("2h");
  await expect(server.messagesOf("calls")).rejects.toThrow(/"calls" cannot be read: .*404/);

  await play("deleted", (stream) => stream.append(1).then(stream.delete));
  await expect(server.messagesOf("deleted")).rejects.toThrow("404");
});

test("after every crash the stream has the journal's answer, also for a test that polls", async () => {
  let resets = 0;
  await everyCrash({ services: [writer] }, async (own) => {
    let runs = 0;
    let recorded: unknown;
    url = own.baseUrl();
    own.time.stop();
    script = async (stream) => {
      recorded = await stream.run("ask", async ({ append }) => {
        append(++runs);
        return runs;
      });
    };

    await own.ingress.serviceSendClient(writer).write("answer");
    const runsWhenAnswered = runs;
    await expect.poll(() => recorded, WAIT).toBeDefined();
    await own.time.settle();

    const all = await own.messagesOf("answer", "all");
    resets += all.filter(isReset).length;
    expect([await own.messagesOf("answer"), applyResets([], all)]).toEqual([
      [recorded],
      [recorded],
    ]);
    // The answer to the send is held back until an interrupted step has run again.
    if (runs === 2) expect(runsWhenAnswered).toBe(2);
  });
  expect(resets).toBe(1);
});

test("a step is refused while another one of its invocation runs", async () => {
  const seen = await play("first", async (stream, context) => {
    const first = stream.run("first", async () => 1);
    const other = streamOf(context, "second", { url });
    const refusal = await other.run("second", async () => 2).catch(String);
    return [refusal, await first, await other.run("second", async () => 2)];
  });

  expect(seen).toEqual([expect.stringContaining('"second" cannot run beside "first"'), 1, 2]);
});

test("a restarted step that is faster than the news of its writer still writes", async () => {
  let runs = 0;
  // This key and this name are in different partitions.
  const name = "again";
  script = (stream) => stream.run("ask", async ({ append }) => append(++runs));
  const options = rpc.sendOpts<string>({ idempotencyKey: "reopened" });
  const sent = await server.ingress.serviceSendClient(writer).write(name, options);
  await server.ingress.result(sent);
  // The stream hears nothing from other partitions until it has refused the step.
  const deliver = vi.spyOn(PartitionRouter.prototype, "deliver").mockReturnValue("refused");
  onTestFinished(() => void vi.restoreAllMocks());
  const { write } = StreamService.prototype;
  const writes = vi.spyOn(StreamService.prototype, "write");
  writes.mockImplementationOnce(function (this: StreamService, ...asked) {
    return write.apply(this, asked).finally(() => deliver.mockRestore());
  });

  const restart = `/invocations/${sent.invocationId}/restart-as-new?from=1`;
  await fetch(server.adminAPIBaseUrl() + restart, { method: "PATCH" });

  await expect.poll(() => server.messagesOf(name), WAIT).toEqual([1, 2]);
  expect(writes.mock.settledResults[0]?.value).toMatchObject({ code: "STREAM_WRITER_ENDED" });
});

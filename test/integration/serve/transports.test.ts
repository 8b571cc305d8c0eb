// Handlers and clients see the same from both HTTP/2 servers of `serve`. Needs the built server.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect as connectHttp2, constants, type Settings } from "node:http2";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Context, RestatePromise, service } from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { CONNECTION_PREFACE, FRAME } from "#http2/protocol";
import { DrainingServer } from "#libraries/serve/draining-server";
import { serve } from "#libraries/serve/index";
import { readSettings } from "#libraries/serve/settings";

/** These are the start message and the input message of a call without input. */
const CALL = Buffer.from("00000000000000080a0161120161180104000000000000027200", "hex");

let node: NodeProcess;

beforeAll(async () => {
  node = await NodeProcess.start({});
});
afterAll(() => node?.dispose());

async function post(url: string, body: unknown): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

describe.each(["own", "node"] as const)("%s", (transport) => {
  async function start(body: (context: Context, text: string) => Promise<unknown>) {
    const contexts: Context[] = [];
    const run = (context: Context, text: string) => {
      contexts.push(context);
      return body(context, text);
    };
    const services = [service({ name: "Job", handlers: { run } })];
    const worker = await serve({ services, transport, port: 0, handleSignals: false, logger() {} });
    onTestFinished(async () => expect(await worker.close()).toEqual([]));
    const open = (settings: Settings = {}, headers = {}) => {
      const session = connectHttp2(worker.address, { settings });
      onTestFinished(() => session.destroy());
      const type = { "content-type": "application/vnd.restate.invocation.v6" };
      const head = { ":method": "POST", ":path": "/invoke/Job/run", ...type, ...headers };
      const stream = session.request(head).on("error", () => {});
      stream.write(CALL);
      return { session, stream };
    };
    const contextOf = (index: number) => vi.waitUntil(() => contexts[index], { timeout: 50_000 });
    return { worker, open, contextOf };
  }

  test("payloads beyond all windows arrive intact, also from parallel steps", async () => {
    const { worker } = await start(async (context, text) => {
      const steps = [1, 2].map((n) => context.run(() => text + n));
      return (await RestatePromise.all(steps)).join();
    });
    await post(`${node.admin}/deployments`, { uri: worker.address, force: true });
    const text = randomBytes(1_200_000).toString("hex");

    expect((await post(`${node.ingress}/Job/run`, text)) === `${text}1,${text}2`).toBe(true);
  });

  test("writes wait in their order for a client that does not read", async () => {
    const results = ["a", "b", "c"].map((letter) => letter.repeat(5_000));
    const gate = Promise.withResolvers<void>();
    let started = 0;
    const step = async (result: string) => {
      if (++started === results.length) gate.resolve();
      await gate.promise;
      await sleep(1);
      return result;
    };
    const { open } = await start((context) =>
      RestatePromise.all(results.map((result) => context.run(() => step(result)))),
    );
    const { stream } = open({ initialWindowSize: 1_000 });
    await gate.promise;
    await sleep(20);

    const text = Buffer.concat(await stream.end().toArray()).toString("latin1");

    expect(text.match(/a{99,}|b{99,}|c{99,}/g)?.sort()).toEqual(results);
  });

  test.each(["stream", "connection"])("the loss of its %s aborts an attempt", async (lost) => {
    const { open, contextOf } = await start((context) => context.run(() => new Promise(() => {})));
    const { session, stream } = open();
    const signal = (await contextOf(0)).request().attemptCompletedSignal;
    expect(signal.aborted).toBe(false);

    if (lost === "stream") stream.close(constants.NGHTTP2_CANCEL);
    else session.destroy();

    await once(signal, "abort");
  });

  test("a drain sends GOAWAY during a step, and delivers its result", async () => {
    const step = Promise.withResolvers<string>();
    const { worker, open, contextOf } = await start((context) => context.run(() => step.promise));
    const { session, stream } = open();
    await contextOf(0);

    void worker.close();

    expect((await once(session, "goaway")).slice(0, 2)).toEqual([0, stream.id]);
    const received = stream.end().toArray();
    await sleep(20);
    step.resolve("recorded");
    expect(String(await received)).toContain("recorded");
  });

  test("a context that outlives its attempt neither throws nor reaches another", async () => {
    const end = Promise.withResolvers<string>();
    const results = ["first", end.promise];
    const { open, contextOf } = await start(async () => results.shift());
    await open().stream.end().toArray();
    const received = open().stream.end().toArray();
    const [old, next] = [await contextOf(0), await contextOf(1)];
    const action = vi.fn();

    old.console.info("late");
    old.genericSend({ service: "Late", method: "run", parameter: new Uint8Array() });
    void old.run("Late", action).then(action);
    await sleep(20);
    end.resolve("second");

    expect(String(await received).match(/Late|second/g)).toEqual(["second"]);
    expect(action).not.toHaveBeenCalled();
    expect(old.request().attemptCompletedSignal.aborted).toBe(true);
    const cores = [old, next].map(
      (it) => (it as unknown as { coreVm: { __wbg_ptr: number } }).coreVm.__wbg_ptr,
    );
    expect(cores[0] === cores[1], "both cores are freed").toBe(transport === "own");
  });

  test("a wrong argument after the end of one attempt does not break the next", async () => {
    const { open, contextOf } = await start(async () => "done");
    await open().stream.end().toArray();
    await sleep(20);
    (await contextOf(0)).rejectAwakeable("sign_1", new Error("no text") as never);

    expect(String(await open().stream.end().toArray())).toContain("done");
    const next = await contextOf(1);
    expect(() => next.console.info("late")).not.toThrow();
  });

  test("a handler sees all headers, and a response names the worker", async () => {
    const { worker, open, contextOf } = await start(async () => {});
    const { stream } = open({}, { via: ["one", "two"], cookie: ["a=1", "b=2"] });

    const [head] = await once(stream.end(), "response");

    expect(head["stet-worker"]).toContain(`/${process.pid}`);
    expect(Object.fromEntries((await contextOf(0)).request().attemptHeaders)).toMatchObject({
      ":authority": new URL(worker.address).host,
      ":path": "/invoke/Job/run",
      via: "one, two",
      cookie: "a=1; b=2",
    });
  });

  test("the preface may arrive in pieces", async () => {
    const { worker } = await start(async () => {});
    const socket = connect(Number(new URL(worker.address).port), "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    const frame = (type: number, text: string) =>
      Buffer.from([0, 0, text.length, type, 0, 0, 0, 0, 0, ...Buffer.from(text)]);

    socket.write(CONNECTION_PREFACE.slice(0, 10));
    await sleep(20);
    socket.write(CONNECTION_PREFACE.slice(10));
    socket.write(Buffer.concat([frame(FRAME.SETTINGS, ""), frame(FRAME.PING, "answered")]));

    expect(await socket.some((bytes) => bytes.includes("answered"))).toBe(true);
  });
});

test("a write fails if its stream closes while it waits, so that no step follows it", async () => {
  const written = Promise.withResolvers<unknown>();
  const server = new DrainingServer(
    (_, response) => {
      response.writeHead(200, {});
      response.write(new Uint8Array(100_000), written.resolve);
    },
    readSettings({ port: 0 }, {}),
  );
  const { port } = await server.listen();
  onTestFinished(async () => void (await server.drain()));
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  await once(
    session.request({ ":method": "POST" }).on("error", () => {}),
    "response",
  );

  session.destroy();

  expect(await written.promise).toMatchObject({ code: "ERR_HTTP2_INVALID_STREAM" });
});

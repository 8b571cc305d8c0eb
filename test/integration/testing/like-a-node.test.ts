// Where a test server stands between handlers and the node, the results are those of a real node.
import { once } from "node:events";
import { createServer, type Http2ServerResponse } from "node:http2";
import type { AddressInfo } from "node:net";

import * as restate from "@restatedev/restate-sdk";
import { expect, onTestFinished, test } from "vitest";
import { COMMAND_TYPES } from "#core/model/index";
import { CONTROL_TYPES } from "#core/service-protocol/index";
import { NodeProcess } from "#fixtures/node-process";
import { TestServer } from "#libraries/testing/index";

const logger = (): void => undefined;
const JSON_BODY = { method: "POST", headers: { "content-type": "application/json" } };

const alarm = restate.object({
  name: "Alarm",
  options: { retryPolicy: { maxAttempts: 1, onMaxAttempts: "kill" } },
  handlers: {
    ring: async (context: restate.ObjectContext) => {
      await context.sleep({ days: 1 });
      context.set("hasRung", true);
    },
  },
});

/** Serves `alarm` on a port. @param answer takes the place of its handler */
async function deploy(answer?: (response: Http2ServerResponse, key: string) => void) {
  const sdk = restate.createEndpointHandler({ services: [alarm], logger });
  const server = createServer((request, response) => {
    if (answer === undefined || !request.url.includes("/invoke/")) sdk(request, response);
    else answer(response, String(request.headers["content-type"]));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function frame(type: number, body: readonly number[], announcedBytes = body.length): Buffer {
  const header = Buffer.alloc(8);
  header.writeUInt16BE(type);
  header.writeUInt32BE(announcedBytes, 4);
  return Buffer.concat([header, Buffer.from(body)]);
}

test("answers that break the protocol fail a call as on a real node", async () => {
  const answers = [
    { status: 200, ends: true, body: frame(CONTROL_TYPES.proposeRunCompletion, []) },
    { status: 200, ends: true, body: frame(COMMAND_TYPES.sleep, [0x08, 0xff]) },
    { status: 200, ends: true, body: frame(COMMAND_TYPES.sleep, [0x08], 9) },
    { status: 200, ends: false, body: frame(COMMAND_TYPES.output, [], 2 ** 30) },
    { status: 502, ends: true, body: Buffer.from("no route") },
  ];
  let calls = 0;
  const uri = await deploy((response, contentType) => {
    const { status = 0, body = "", ends } = answers[calls++ % answers.length] ?? {};
    response.writeHead(status, { "content-type": contentType }).write(body);
    if (ends === true) response.end();
  });
  const failuresAt = async (ingress: string): Promise<readonly string[]> => {
    const failures: string[] = [];
    for (const _ of answers) {
      const response = await fetch(`${ingress}/Alarm/a/ring`, { method: "POST" });
      failures.push(`${response.status} ${await response.text()}`);
    }
    return failures;
  };
  const node = await NodeProcess.start();
  onTestFinished(() => node.dispose());
  await fetch(`${node.admin}/deployments`, { ...JSON_BODY, body: JSON.stringify({ uri }) });
  const real = await failuresAt(node.ingress);
  await using server = await TestServer.start({ deployments: [uri], fates: () => "arrives" });
  await server.time.advance("1d");

  expect(await failuresAt(server.baseUrl())).toEqual(real);
  expect(new Set(real).size).toBe(answers.length);
});

test("a sleep in another process lasts as long when a handler of this one has called", async () => {
  const caller = restate.service({
    name: "Caller",
    handlers: {
      call: async (context: restate.Context) => void context.objectSendClient(alarm, "a").ring(),
    },
  });
  const deployments = [await deploy()];
  await using server = await TestServer.start({ services: [caller], deployments, logger });
  await server.time.advance("30d");
  await server.restart(); // The next connection is opened on behalf of the caller.

  await server.client(caller).call();
  await server.time.advance("23h");
  expect(await server.stateOf(alarm, "a").get("hasRung")).toBeNull();

  await server.time.advance("2h");
  expect(await server.stateOf(alarm, "a").get("hasRung")).toBe(true);
});

function kill(server: TestServer, id: string): Promise<Response> {
  return fetch(`${server.adminAPIBaseUrl()}/invocations/${id}/kill`, { method: "PATCH" });
}

test.each<[string, (server: TestServer, id: string) => Promise<unknown>]>([
  ["its call is killed", (server, id) => kill(server, id).then(() => server.time.advance("1m"))],
  ["the server stops", (server) => server.stop()],
  [
    "the server stops just after a kill",
    (server, id) => kill(server, id).then(() => server.stop()),
  ],
  [
    "the server restarts while its time stands",
    (server) => {
      server.time.stop();
      return server.restart();
    },
  ],
])("a running step is told to give up when %s", async (_, end) => {
  const begun = Promise.withResolvers<AbortSignal>();
  const downloads = restate.service({
    name: "Downloads",
    handlers: {
      load: async (context: restate.Context) => {
        const signal = context.request().attemptCompletedSignal;
        await context.run("load", async () => {
          begun.resolve(signal);
          await once(signal, "abort");
        });
      },
    },
  });
  await using server = await TestServer.start({ services: [downloads], logger });
  const { invocationId } = await server.ingress.serviceSendClient(downloads).load();
  const signal = await begun.promise;
  expect(signal.aborted).toBe(false);

  await end(server, invocationId);

  await expect.poll(() => signal.aborted).toBe(true);
});

test("a stop refuses a caller who waits, and does not wait for the handler", async () => {
  const begun = Promise.withResolvers<void>();
  const slow = restate.service({
    name: "Slow",
    handlers: {
      work: (context: restate.Context) =>
        context.run("work", async () => {
          begun.resolve();
          await once(context.request().attemptCompletedSignal, "abort");
        }),
    },
  });
  const server = await TestServer.start({ services: [slow], logger });
  const answer = fetch(`${server.baseUrl()}/Slow/work`, { method: "POST" });
  await begun.promise;

  await server.stop();

  expect((await answer).status).toBe(503);
});

test("dates are made by Date while a server runs, and Date is the old one afterwards", async () => {
  const before = Date;
  const server = await TestServer.start({ services: [alarm], logger });
  const isOfDate = new Date().constructor === Date;
  await server.stop();

  expect([isOfDate, Date, new Date().constructor]).toEqual([true, before, before]);
});

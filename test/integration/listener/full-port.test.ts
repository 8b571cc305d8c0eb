// More clients than a port takes: idle ones make room, and those that are served stay.
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { Conditions } from "#core/conditions/condition-table";
import { HttpServer } from "#platform/listener/http-server";
import { Listener } from "#platform/listener/listener";
import { defaultReply } from "../../unit/api/ingress/support.ts";
import { RawClient, TestIngress } from "../ingress/support.ts";

const CONNECTIONS_MAX = 3;
const HEALTH = "GET /restate/health HTTP/1.1\r\nhost: a\r\n\r\n";
const CALL =
  "POST /Echo/echo HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: 1\r\n\r\n1";

const reported = new Set<string>();
const conditions: Conditions = {
  ...NOOP_CONDITIONS,
  report: (code, subject) => void reported.add(`${code} ${subject?.setting}`),
};
const clients: RawClient[] = [];
let close: () => Promise<void>;

beforeEach(() => reported.clear());
afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await close();
});

function open(port: number, request: string): RawClient {
  const client = new RawClient(port);
  clients.push(client);
  client.send(request);
  return client;
}

/** Asks on a new connection, until one is taken. */
async function askUntilServed(port: number, request: string): Promise<void> {
  for (;;) {
    const client = open(port, request);
    if ((await client.until((text) => text.includes("\r\n\r\n"))) !== "") return;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

describe("a full ingress", () => {
  let server: TestIngress;
  let answer: () => void;

  beforeEach(async () => {
    server = await new TestIngress({ conditions }, { connectionsMax: CONNECTIONS_MAX }).start();
    server.partitions.reply = (request) =>
      new Promise((resolve) => {
        answer = () => resolve(defaultReply(request));
      });
    close = () => server.ingress.close();
  });

  test("closes connections that have been idle for longest, and none that is used", async () => {
    const busy = open(server.port, CALL);
    const idle = open(server.port, HEALTH);
    await idle.responses(1);
    const session = connectHttp2(`http://127.0.0.1:${server.port}`);
    session.on("error", () => {});
    const isSessionClosed = once(session, "close");
    await once(session, "remoteSettings");

    await askUntilServed(server.port, HEALTH);
    await askUntilServed(server.port, HEALTH);

    await Promise.all([idle.untilEnd(), isSessionClosed]);
    answer();
    expect(await busy.responses(1)).toMatchObject([{ statusLine: "HTTP/1.1 200 OK" }]);
    expect([...reported]).toContain("CONNECTIONS_SHORT ingress.bind-port");
  });

  test("closes connections that have said nothing", async () => {
    const silent = Array.from({ length: CONNECTIONS_MAX }, () => open(server.port, ""));

    await askUntilServed(server.port, HEALTH);

    expect(silent.some(({ ended }) => ended)).toBe(true);
  });

  test("turns new clients away when all connections are used, and says so", async () => {
    const busy = Array.from({ length: CONNECTIONS_MAX }, () => open(server.port, CALL));
    while (server.ingress.held()["requests"] !== CONNECTIONS_MAX) {
      await new Promise((resolve) => setImmediate(resolve));
    }

    expect(await open(server.port, HEALTH).untilEnd()).toBe("");

    expect(busy.map(({ ended }) => ended)).toEqual([false, false, false]);
    expect([...reported]).toEqual(["CONNECTIONS_REFUSED ingress.bind-port"]);
  });
});

test("a full admin port closes idle connections as well, and none with a request", async () => {
  const listener = new Listener({
    port: "admin",
    connectionsMax: CONNECTIONS_MAX,
    servers: new HttpServer((request, response) => {
      if (request.url !== "/waits") response.end("ok");
    }),
  });
  close = () => listener.close();
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });
  const port = "port" in bound ? bound.port : 0;
  const busy = open(port, "GET /waits HTTP/1.1\r\nhost: a\r\n\r\n");
  // Node itself closes those of HTTP/1 after some seconds.
  const idle = [1, 2].map(() => connectHttp2(`http://127.0.0.1:${port}`).on("error", () => {}));
  const closed = Promise.race(idle.map((session) => once(session, "close")));
  await Promise.all(idle.map((session) => once(session, "remoteSettings")));

  await askUntilServed(port, HEALTH);

  await closed;
  expect(busy.ended).toBe(false);
  for (const session of idle) session.destroy();
});

test("one client cannot take all connections, nor send more than its requests", async () => {
  const limits = { connectionsPerClientMax: 2, requestsPerSecondPerClientMax: 1 };
  const shared = await new TestIngress({}, limits).start();
  close = () => shared.ingress.close();
  const isAnswered = (text: string): boolean => text.includes("\r\n\r\n");

  const first = open(shared.port, CALL);
  expect(await first.until(isAnswered)).toContain("200 OK");
  const refused = await open(shared.port, CALL).until(isAnswered);
  expect(refused).toContain("429 Too Many Requests");
  expect(refused).toContain("retry-after: 1");
  expect(await open(shared.port, "").untilEnd()).toContain("Too many connections");

  first.destroy();
  await expect.poll(() => open(shared.port, HEALTH).until(isAnswered)).toContain("200 OK");
});

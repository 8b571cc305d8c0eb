// Bodies of admin requests that do not arrive as they should.

import { createServer as createHttp1Server, request as requestHttp1 } from "node:http";
import { connect as connectHttp2, createServer as createHttp2Server } from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { afterEach, expect, test } from "vitest";
import { AdminError } from "#api/admin/admin-error";
import { BodyBudget } from "#api/admin/body-size";
import { readBody } from "#api/admin/exchange";
import { countTurns } from "#fixtures/count-turns";
import type { HttpRequest } from "#platform/listener/http-server";

const cleanups: (() => unknown)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

/** Listens with a handler that reads the body of the one request. */
async function start(
  create: (handle: (request: HttpRequest) => void) => Server,
): Promise<{ port: number; body: Promise<Uint8Array>; arrived: Promise<void> }> {
  const body = Promise.withResolvers<Uint8Array>();
  const arrived = Promise.withResolvers<void>();
  const server = create((request) => {
    const hold = new BodyBudget(0).hold();
    readBody(request, { bytesMax: 1_024, hold, takesTurns: true }).then(body.resolve, body.reject);
    request.once("data", () => arrived.resolve());
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cleanups.push(() => server.close());
  const { port } = server.address() as AddressInfo;
  return { port, body: body.promise, arrived: arrived.promise };
}

test("a client that leaves in the middle of a body is no failure of the server", async () => {
  const { port, body, arrived } = await start((handle) => createHttp1Server(handle));
  const client = requestHttp1({ port, host: "127.0.0.1", method: "POST" });
  client.on("error", () => undefined);
  client.write("{");
  await arrived;

  client.destroy();

  await expect(body).rejects.toBeInstanceOf(AdminError);
});

test("nor is one that leaves over HTTP/2", async () => {
  const { port, body, arrived } = await start((handle) => createHttp2Server(handle));
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  session.on("error", () => undefined);
  const stream = session.request({ ":path": "/deployments", ":method": "POST" });
  stream.on("error", () => undefined);
  stream.write("{");
  await arrived;

  session.destroy();

  await expect(body).rejects.toBeInstanceOf(AdminError);
});

test("a body of many small chunks is put together", async () => {
  const { port, body } = await start((handle) => createHttp1Server(handle));
  const client = requestHttp1({ port, host: "127.0.0.1", method: "POST" });
  client.on("error", () => undefined);
  for (const character of "[1,2,3]") client.write(character);
  client.end();

  expect(Buffer.from(await body).toString()).toBe("[1,2,3]");
  client.destroy();
});

test.for([
  [true, [0, 0, 1, 2]],
  [false, [0, 0, 0, 0]],
] as const)(
  "chunks come in separate turns if that is asked: %s",
  async ([takesTurns, expected]) => {
    const turns = countTurns();
    const seen: number[] = [];
    async function* iterator() {
      for (const byte of [1, 2, 3, 4]) {
        seen.push(turns());
        yield Uint8Array.of(byte);
      }
    }
    const request = { headers: {}, iterator } as unknown as HttpRequest;

    const body = await readBody(request, {
      bytesMax: 4,
      hold: new BodyBudget(0).hold(),
      takesTurns,
    });

    expect([...body]).toEqual([1, 2, 3, 4]);
    expect(seen).toEqual(expected);
  },
);

import { once } from "node:events";
import { connect } from "node:net";
import { createEndpointHandler } from "@restatedev/restate-sdk";
import { expect, test } from "vitest";
import { DrainingServer } from "#libraries/serve/draining-server";
import { findFallbackReason } from "#libraries/serve/fallback";
import { listWarnings, readSettings, type WorkerOptions } from "#libraries/serve/settings";

const KEY = `publickeyv1_${"7".repeat(44)}`;

test("options win over variables, and those over the defaults", () => {
  const variables = { PORT: "1", BIND_IP: "::", REQUEST_IDENTITY_KEYS: `${KEY}, ${KEY}\n` };
  const options = { port: 0, host: "::1", identityKeys: [KEY], shutdownTimeout: { minutes: 2 } };

  expect([
    readSettings({}, {}),
    readSettings({}, variables),
    readSettings({ ...options, workerName: "pod 1" }, variables),
  ]).toMatchObject([
    { port: 9080, host: "127.0.0.1", identityKeys: undefined, shutdownTimeoutMs: 20_000 },
    { port: 1, host: "::", identityKeys: [KEY, KEY] },
    { port: 0, host: "::1", identityKeys: [KEY], shutdownTimeoutMs: 120_000, name: "pod 1" },
  ]);
});

test.each([
  ...["", "http", "80.5", "65536", "tcp://10.0.0.1:80"].map((value) => ["PORT", value]),
  ["BIND_IP", ""],
  ["WORKER_TRANSPORT", ""],
  ...["", " ", `${KEY},`, "publickeyv1_", "secret"].map((value) => [
    "REQUEST_IDENTITY_KEYS",
    value,
  ]),
])("it refuses %s=%j", (variable, value) => {
  expect(() => readSettings({}, { [variable]: value })).toThrow(`${variable} must be`);
});

test.each([
  ["identityKeys", []],
  ["identityKeys", [undefined]],
  ["transport", "http1"],
  ["workerName", ""],
  ["workerName", "ü"],
  ["workerName", "w".repeat(101)],
  ["shutdownTimeout", -1],
  ["shutdownTimeout", "30s"],
  ["shutdownTimeout", { second: 30 }],
])("it refuses the option %s: %j", (option, value) => {
  expect(() => readSettings({ [option]: value } as WorkerOptions, {})).toThrow(`${option} must`);
});

test.each([
  [{ npm_lifecycle_event: "start", BIND_IP: "0.0.0.0" }, [expect.stringContaining("SIGTERM")]],
  [{ npm_lifecycle_event: "start" }, []],
  [{ BIND_IP: "0.0.0.0" }, []],
])("it warns of npm start only outside development: %j", (variables, warnings) => {
  const settings = readSettings({ identityKeys: [KEY] }, variables);
  expect(listWarnings(settings, variables)).toEqual(warnings);
});

test("it tells a second server on its port, and a client of HTTP/1.1, what to do", async () => {
  const serverAt = (port: number) => new DrainingServer(() => {}, readSettings({ port }, {}));
  const server = serverAt(0);
  const { port } = await server.listen();
  try {
    await expect(serverAt(port).listen()).rejects.toMatchObject({
      code: "EADDRINUSE",
      message: expect.stringContaining("set another PORT"),
    });
    const response = await fetch(`http://127.0.0.1:${port}/health`);
    expect(response.status).toBe(505);
    expect(await response.text()).toContain("--http2-prior-knowledge");
  } finally {
    await server.drain();
  }
});

test.each(["own", "node"])(
  "a drain does not wait for the mute connection that stet dev holds: %s",
  async (transport) => {
    const server = new DrainingServer(
      () => {},
      readSettings({ port: 0 }, { WORKER_TRANSPORT: transport }),
    );
    const { port } = await server.listen();
    const mute = connect(port, "127.0.0.1");
    const received = mute.toArray();
    await once(mute, "connect");
    // The server accepts connections in their order.
    await fetch(`http://127.0.0.1:${port}`);

    await server.drain();

    // Only a connection that the end of the wait destroys gets no frames.
    expect(await received).not.toEqual([]);
  },
);

test("our HTTP/2 server is only for Node.js and the SDK that we install", async () => {
  const handler = createEndpointHandler({ services: [], logger: () => {} });
  const later = { "x-restate-server": "restate-sdk-typescript/9.0.0" };

  expect(await findFallbackReason(handler, process.versions)).toBeUndefined();
  expect(await findFallbackReason(handler, { bun: "1" })).toContain("not Node.js");
  expect(await findFallbackReason(handler, { deno: "2" })).toContain("not Node.js");
  expect(await findFallbackReason((_, it) => it.writeHead(200, later).end(), {})).toContain("SDK");
  expect(await findFallbackReason((it) => it.stream.close(), {})).toContain("SDK");
});

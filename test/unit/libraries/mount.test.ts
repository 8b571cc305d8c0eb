// When a mount serves unsigned requests. `test/integration/mount` runs it in real frameworks.
import { afterEach, expect, test, vi } from "vitest";
import * as stet from "#libraries/handlers/index";
import { nextRoute } from "#libraries/mount/index";
import { respondLive } from "#libraries/mount/live-response";

const KEY = "publickeyv1_w7YHemBctH5Ck2nQRQ47iBBqhNHy4FV7t2Usbye2A6f";
const headers = { accept: "application/vnd.restate.endpointmanifest.v3+json" };

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

test.each<[Record<string, string>, number]>([
  [{}, 503],
  [{ STET_DEV: "0" }, 503],
  [{ STET_DEV: "1" }, 200],
  [{ NODE_ENV: "development" }, 200],
  [{ STET_DEV: "1", NODE_ENV: "production" }, 503],
  [{ STET_DEV: "1", REQUEST_IDENTITY_KEYS: "" }, 503],
  [{ STET_DEV: "1", REQUEST_IDENTITY_KEYS: "secret" }, 503],
  [{ STET_DEV: "1", REQUEST_IDENTITY_KEYS: KEY }, 401],
])("with %j, an unsigned discovery gets %i", async (variables, status) => {
  const log = vi.fn();
  for (const level of ["info", "warn", "error"] as const)
    vi.spyOn(console, level).mockImplementation(log);
  Reflect.deleteProperty(globalThis, Symbol.for("stet.mount.hasWarnedOfUnsigned"));
  const { GET } = nextRoute({ services: [] });
  for (const name of ["NODE_ENV", "STET_DEV", "REQUEST_IDENTITY_KEYS", "RESTATE_LOGGING"]) {
    vi.stubEnv(name, variables[name]);
  }

  const response = await GET(new Request("http://localhost/api/stet/discover", { headers }));

  expect(response.status).toBe(status);
  expect(await response.text()).not.toContain("secret");
  expect(log).toHaveBeenCalledTimes(status === 401 ? 0 : 1);
  // A hot reload creates the mount again.
  await nextRoute({ services: [] }).GET(new Request("http://localhost/discover", { headers }));
  const warnings = log.mock.calls.filter(([text]) => /takes unsigned requests/.test(text));
  expect(warnings).toHaveLength(status === 200 ? 1 : 0);
});

test("a hot reload changes a limit whose module had failed before its service", async () => {
  vi.stubEnv("NODE_ENV", "development");
  stet.limit("reloaded", { concurrency: 71 });
  expect(() => stet.limit("reloaded", { concurrency: 72 })).toThrow("declared twice");
  await Promise.resolve();

  stet.limit("reloaded", { concurrency: 73 });

  expect(stet.metadata()["stet.rules"]).toContain('"concurrency":73');
});

test.each([
  [{}, "8"],
  [{ concurrency: 1 }, "1"],
  [{ concurrency: Infinity }, undefined],
])("a mount with %o declares the bound %s for each service", async (options, bound) => {
  vi.stubEnv("STET_DEV", "1");
  const services = ["A", "B"].map((name) =>
    stet.service({ name, handlers: { run: async () => 1 } }),
  );
  const { GET } = nextRoute({ ...options, services });

  const response = await GET(new Request("http://localhost/api/stet/discover", { headers }));

  const manifest = (await response.json()) as { services: { metadata: Record<string, string> }[] };
  const declared = manifest.services.map(({ metadata }) => [
    metadata["stet.app-concurrency"],
    metadata["stet.scope"],
  ]);
  expect(declared).toEqual(Array(2).fill([bound, "confined"]));
  expect(response.headers.get("content-type")).toBe(headers.accept);
});

test.each([0, 1.5, Number.NaN, "8", null])("a mount refuses the concurrency %o", (concurrency) => {
  expect(() => nextRoute({ services: [], concurrency } as never)).toThrow("whole number from 1");
});

const EMPTY = "ffff000000000000";
const ASKS = { "stet-keep-alive": "1" };

test.each<[string, Record<string, string>, boolean, boolean, string]>([
  ["gets empty frames", ASKS, true, false, `${EMPTY}${EMPTY}01${EMPTY}02`],
  ["to a node of 0.6.0 gets none", {}, true, false, "0102"],
  ["gets none while its request arrives", ASKS, false, false, "0102"],
  ["gets them if its request stays open", ASKS, false, true, `${EMPTY}${EMPTY}01${EMPTY}02`],
])("a silent response %s", async (_, given, isSent, isBidirectional, expected) => {
  vi.useFakeTimers();
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  const endpoint = async (request: Request) => {
    void request.arrayBuffer();
    return new Response(readable);
  };
  const body = isSent ? "journal" : new ReadableStream();
  const request = new Request("http://localhost/", {
    method: "POST",
    headers: given,
    body,
    duplex: "half",
  });

  const bytes = respondLive(endpoint, request, isBidirectional).then((it) => it.arrayBuffer());
  await vi.advanceTimersByTimeAsync(8_900);
  await writer.write(Uint8Array.of(1));
  await vi.advanceTimersByTimeAsync(3_100);
  await writer.write(Uint8Array.of(2));
  await writer.close();

  expect(Buffer.from(await bytes).toString("hex")).toBe(expected);
  expect(vi.getTimerCount()).toBe(0);
});

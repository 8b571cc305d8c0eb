import { expect, test, vi } from "vitest";
import { dialNodeStream, splitAddress } from "../../../../cluster/transport/grpc.ts";
import { createHello } from "../../../../cluster/transport/hello.ts";
import { stub } from "../../stub.ts";
import { ADDRESS, fakeLink, identityOf } from "./fake-link.ts";

function start(address = ADDRESS, protect?: (socket: object) => object) {
  const link = fakeLink();
  const events = { onStep: vi.fn(), onOpen: vi.fn(), onMessage: vi.fn(), onEnd: vi.fn() };
  const stream = dialNodeStream(
    link.grpc,
    {
      address,
      purpose: "calls",
      hello: createHello(identityOf(1), 0),
      security: stub({ protect: () => protect }),
      hosts: link.environment.hosts,
    },
    events,
  );
  return { ...link, ...events, stream };
}

test.each([
  ["http://n2:5122/", "n2", 5122],
  ["[::1]:80", "::1", 80],
  ["https://n2", "n2", 443],
])("%s has the host %s and the port %i", (address, host, port) => {
  expect(splitAddress(address)).toEqual({ host, port });
});

test.each([
  [ADDRESS, `stet-resolved://${ADDRESS}/5122,127.0.0.1`],
  ["[::1]:80", "stet-resolved://[::1]:80/80,::1"],
  ["unix:/node.sock", "unix:/node.sock"],
])("for %s, grpc-js gets the target %s", async (address, target) => {
  expect((await start(address).dialAfter(0)).target).toBe(target);
});

test.each([
  ["connect greeting", undefined],
  ["connect tls greeting", (socket: object) => socket],
])("a dial announces the steps %s, and frees all that it has once", async (steps, protect) => {
  const { stream, dialAfter, onStep } = start(ADDRESS, protect);
  const dial = await dialAfter(0);

  await dial.connect();
  stream.destroy();
  stream.destroy();

  expect([onStep.mock.calls.join(" "), dial.ended]).toEqual([
    steps,
    ["socket", "stream", "client"],
  ]);
});

test("a stream that is destroyed during its look-up never connects", async () => {
  const { stream, dialAfter } = start();

  stream.destroy();

  expect(await dialAfter(0)).toBeUndefined();
});

test("a write is confirmed unless it has failed, or the stream has ended", async () => {
  const { stream, dialAfter } = start();
  (await dialAfter(0)).write.mockImplementationOnce((_, done) => done(new Error("reset")));
  const confirmed: string[] = [];

  for (const name of ["failed", "good", "late"]) {
    if (name === "late") stream.destroy();
    stream.write(new Uint8Array(1), () => confirmed.push(name));
  }

  expect(confirmed).toEqual(["good"]);
});

test.each([
  ["reset", undefined],
  ["Protocol error", true],
])("the status '%s' ends a stream, and suggests TLS: %s", async (details, isMute) => {
  const { dialAfter, onEnd } = start();
  const dial = await dialAfter(0);

  dial.emit("status", { code: 14, details });

  expect(onEnd.mock.lastCall?.[0].details).toEqual({ address: ADDRESS, status: 14, isMute });
  expect(dial.ended).toEqual(["stream", "client"]);
});

test("an unreadable greeting ends a stream", async () => {
  const { dialAfter, onEnd } = start();

  (await dialAfter(0)).greet(Uint8Array.of(255));

  expect(onEnd.mock.calls).toMatchObject([[{ code: "PROTOCOL_MISMATCH" }]]);
});

// A ping has a second, so it is late after 250 ms.
import { expect, test, vi } from "vitest";
import {
  connectTimeoutError,
  PingDeadline,
  type PingDeadlineOptions,
} from "#runtime/invoker/transport/ping-deadline";
import { A, B, C, START_MS, useFakeNetwork } from "./fake-network.ts";
import { FakeSocket } from "./fake-peers.ts";

const network = useFakeNetwork();
const passTo = (atMs: number) => vi.advanceTimersByTime(START_MS + atMs - performance.now());

function ping(options: Partial<PingDeadlineOptions> = {}) {
  const missed: string[] = [];
  const deadline = new PingDeadline({
    timeoutMs: 1_000,
    nowMs: () => performance.now(),
    socket: () => new FakeSocket({}, A),
    addresses: () => [],
    onMissed: (_, isBlocked) =>
      missed.push(`${isBlocked ? "blocked" : "lost"} ${performance.now() - START_MS}`),
    ...options,
  });
  deadline.start();
  return { deadline, missed };
}

test("a late ping opens a witness, which greets the peer and closes after two timeouts", () => {
  const { deadline } = ping();
  passTo(249);
  expect(network.sockets).toHaveLength(0);

  passTo(250);
  deadline.stop();

  const [witness] = network.sockets;
  expect(witness?.options).toEqual({ host: A, port: 9 });
  expect(String(witness?.written)).toBe("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0");
  expect([2_249, 2_250].map((atMs) => passTo(atMs) && witness?.destroyed)).toEqual([false, true]);
});

test.each([
  ["connect", 300, "blocked"],
  ["error", 999, "lost"],
  ["end", 999, "lost"],
  ["data", 750, "lost"],
  ["data", 751, "blocked"],
])("a witness whose last event is %s at %i ms shows a %s process", (event, atMs, verdict) => {
  const { missed } = ping();
  passTo(atMs);

  network.sockets[0]?.accept();
  network.sockets[0]?.emit(event);
  passTo(1_000);

  expect(missed).toEqual([`${verdict} 1000`]);
});

test.each([
  [A, 2],
  [undefined, 0],
])("a ping to %s is missed at each timeout until the stop, with %i witnesses", (address, count) => {
  const { deadline, missed } = ping({ socket: () => new FakeSocket({}, address) });

  passTo(2_000);
  deadline.stop();
  passTo(9_000);

  expect([missed, network.sockets.length]).toEqual([["lost 1000", "lost 2000"], count]);
});

test.each([
  [1, 1],
  [100, 1],
  [750, 1],
  [751, 2],
])("bytes at %i ms begin the timeout anew, with %i witnesses", (atMs, count) => {
  let heardAtMs = 0;
  const { missed } = ping({ heardAtMs: () => heardAtMs });
  passTo(atMs);

  heardAtMs = performance.now();
  passTo(atMs + 250);
  expect(network.sockets).toHaveLength(count);
  passTo(atMs + 1_000);

  expect(missed).toEqual([`lost ${atMs + 1_000}`]);
});

test.each([
  ["data", "connect", "lost"],
  ["end", "connect", "blocked"],
  ["connect", "connect", "blocked"],
  ["error", "connect", "blocked"],
  ["data", "data", "blocked"],
])(
  "with %s at another address and a late %s at its own, a process is %s",
  (other, own, verdict) => {
    const { missed } = ping({ addresses: () => [B, A, C] });
    passTo(900);

    for (const socket of network.sockets) socket.accept();
    network.sockets[2]?.emit(other);
    network.sockets[0]?.emit(own);
    passTo(1_000);

    expect(network.sockets).toMatchObject(
      [A, B, C].map((host) => ({ options: { host, port: 9 } })),
    );
    expect(missed).toEqual([`${verdict} 1000`]);
  },
);

test("a late ping asks at most eight other addresses", () => {
  ping({ addresses: () => Array.from({ length: 20 }, (_, at) => `127.0.1.${at}`) });

  passTo(250);

  expect(network.sockets).toHaveLength(9);
});

test("a ping opens no witness while bytes keep arriving", () => {
  const { missed } = ping({ heardAtMs: () => performance.now() - 249 });

  passTo(2_000);

  expect([missed, network.sockets]).toEqual([[], []]);
});

test("a witness that a busy node opens late still gets 250 ms", () => {
  let stalledMs = 0;
  const { missed } = ping({ nowMs: () => performance.now() + stalledMs });

  stalledMs = 5_000;
  passTo(1_000);

  expect(missed).toEqual(["lost 500"]);
});

test.each([
  [499, A, "open", 1],
  [500, A, "open", 2],
  [300, B, "open", 2],
  [300, A, "closed", 2],
])(
  "a ping %i ms later to %s, with the first witness %s, makes it %i",
  (atMs, address, first, count) => {
    ping();
    passTo(atMs);
    if (first === "closed") network.sockets[0]?.destroy();

    ping({ socket: () => new FakeSocket({}, address) });
    passTo(999);

    expect(network.sockets).toHaveLength(count);
  },
);

test.each([
  [A, /in 5 ms: it accepts one but is silent/],
  [undefined, /in 5 ms$/],
])("a timeout of a socket with the peer %s says %s", (address, text) => {
  expect(connectTimeoutError(new FakeSocket({}, address), 5)).toMatchObject({
    message: expect.stringMatching(text),
    retrySafe: true,
  });
});

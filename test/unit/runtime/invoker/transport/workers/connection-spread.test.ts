// With the lowest draw, a connection is old after 20 s.
import { expect, test, vi } from "vitest";
import {
  TRANSPORT_DEFAULTS,
  type TransportOptions,
} from "#runtime/invoker/transport/transport-options";
import {
  ConnectionSpread,
  chooseConnection,
  Link,
} from "#runtime/invoker/transport/workers/connection-spread";
import { A, B, BY_NAME, C, pass, resolveWith, START_MS, useFakeNetwork } from "../fake-network.ts";

const network = useFakeNetwork();

function start(options: Partial<TransportOptions> = {}) {
  const spread = new ConnectionSpread(BY_NAME, { ...TRANSPORT_DEFAULTS, ...options });
  const links: Link[] = [];
  const opening = () => {
    const link: Link = new Link(() => link.noteRetired());
    links.push(link);
    spread.add(link);
    return link;
  };
  const ready = (address: string = A, link = opening()) => {
    spread.onReady(link, address);
    return link;
  };
  const used = (address: string = A, link = opening()) => {
    ready(address, link).begin().end();
    return link;
  };
  /** Returns an opening connection that has chosen among these addresses. */
  const resolved = async (...addresses: string[]) => {
    network.addresses = addresses;
    const link = opening();
    await resolveWith(spread.add(link));
    return link;
  };
  return {
    spread,
    links,
    opening,
    ready,
    used,
    resolved,
    name: (link: Link, name: string) => spread.identify(link, new Map([["stet-worker", name]])),
    tend: (calls: number, laterMs = 0) => spread.tend(calls, performance.now() + laterMs),
    states: () => links.map(({ state }) => state),
    workers: () => spread.workers().map(({ name, state }) => `${name} ${state}`),
  };
}

const times = (length: number, make: () => Link) => Array.from({ length }, () => make());

type Pool = Partial<Record<"used" | "unused" | "opening" | "sick" | "names" | "max", number>>;

test.each<[number, Pool, number]>([
  [10, { opening: 1 }, 0],
  [1, { used: 1 }, 0],
  [1, { used: 3 }, 0],
  [10, { unused: 1 }, 9],
  [10, { unused: 1, opening: 4 }, 5],
  [100, { used: 1 }, 63],
  [100, { used: 1, max: 5 }, 4],
  [2, { used: 3 }, 1],
  [2, { used: 7 }, 1],
  [2, { used: 8 }, 0],
  [3, { used: 15 }, 1],
  [2, { used: 3, unused: 1 }, 0],
  [100, { used: 1, names: 1 }, 7],
  [100, { used: 3, names: 2 }, 13],
  [100, { used: 8, names: 1 }, 0],
  [1, { used: 1, sick: 1 }, 1],
  [1, { used: 8, sick: 8 }, 1],
  [1, { used: 9, sick: 9 }, 0],
  [2, { used: 3, sick: 1 }, 0],
])("%i calls on the connections %j get %i more", (calls, pool, missing) => {
  const { used, ready, opening, name, tend } = start({ connectionsMax: pool.max ?? 256 });
  for (const [index, link] of times(pool.used ?? 0, used).entries()) {
    if (pool.names !== undefined) name(link, `${index % pool.names}`);
    if (index < (pool.sick ?? 0)) link.worker.noteOutcome("broken");
  }
  times(pool.unused ?? 0, ready);
  times(pool.opening ?? 0, opening);

  expect(tend(calls)).toBe(missing);
});

test.each<[Pool, number]>([
  [{ used: 3 }, 1],
  [{ used: 3, unused: 1 }, 0],
  [{ used: 3, opening: 1 }, 0],
  [{ used: 3, max: 2 }, 1],
  [{ used: 4, max: 2 }, 0],
])("the connections %j to one of three addresses get %i more", async (pool, missing) => {
  const { used, ready, opening, resolved, tend } = start({ spreadConnectionsMax: pool.max ?? 64 });
  used(A, await resolved(A, B, C));
  times((pool.used ?? 0) - 1, used);
  times(pool.unused ?? 0, ready);
  times(pool.opening ?? 0, opening);

  expect(tend(1)).toBe(missing);
});

test("each address keeps a connection, and is a worker unless names prove more", async () => {
  const { spread, links, used, resolved, name, tend, states } = start();
  for (const address of [A, B]) used(address, await resolved(A, B));
  expect([tend(1), tend(1, 20_000), states()]).toEqual([0, 2, ["ready", "ready"]]);
  expect(spread.knownWorkers(START_MS)).toBe(2);

  times(2, used)[0]?.retire();
  for (const [index, link] of links.entries()) name(link, `${index}`);

  expect(spread.knownWorkers(START_MS)).toBe(3);
});

test("an old connection takes calls until its replacement is ready", async () => {
  const { used, tend, states } = start({ spreadConnectionsMax: 2 });
  times(2, used);
  expect([tend(2, 19_999), tend(2, 20_000), states()]).toEqual([0, 2, ["ready", "ready"]]);
  await pass(20_000);

  used();

  expect([tend(2), states()]).toEqual([1, ["retired", "ready", "ready"]]);
});

test("old connections all stay while more are wanted", () => {
  const { used, tend, states } = start();
  times(2, used);

  expect([tend(3, 20_000), states()]).toEqual([3, ["ready", "ready"]]);
});

test.each([
  [1, 1],
  [2, 0],
])("beside %i of two retired connections, an old one gets %i replacements", (count, missing) => {
  const { used, tend } = start({ connectionsMax: 2 });
  for (const link of times(count, used)) link.retire();
  used();

  expect(tend(1, 20_000)).toBe(missing);
});

test("a connection is retired when the name has left its address", async () => {
  const { spread, used, resolved, tend, states, workers } = start();
  const first = used(A, await resolved(A, B));
  used(B);
  network.addresses = [B];
  await pass(5_000);

  tend(1);
  await pass();
  tend(1);
  spread.onClosed(first);

  expect([states(), workers()]).toEqual([["retired", "ready"], [`${B}:9 new`]]);
});

test("after a failed connection, none is added for a second, and then one at a time", () => {
  const { spread, used, opening, tend } = start();
  used();

  spread.onClosed(opening());

  expect([tend(9, 999), tend(9, 1_000), tend(1, 1_000)]).toEqual([0, 1, 0]);
  opening();
  expect(tend(9, 1_000)).toBe(0);
});

test.each([
  [1, 999, 0],
  [1, 1_000, 7],
  [0, 0, 8],
])(
  "beside %i others, a success %i ms after a failure lets %i more open",
  async (others, afterMs, missing) => {
    const { spread, used, opening, tend } = start();
    times(others, used);
    spread.onClosed(opening());
    await pass(afterMs);

    used();

    expect(tend(9)).toBe(missing);
  },
);

test.each<[Partial<Link>, number, string[]]>([
  [{}, 0, []],
  [{ isUsed: true }, 8, []],
  [{ state: "retired" }, 8, [`${B}:9 new`]],
  [{ isUsed: true, failure: "lost" }, 8, [`${B}:9 down`]],
])("the end of a connection with %j lets %i more open, and lists %j", (fields, missing, listed) => {
  const { spread, used, ready, tend, workers } = start();
  used();

  spread.onClosed(Object.assign(ready(B), fields));

  expect([tend(9), workers().slice(1)]).toEqual([missing, listed]);
});

test("an address that a connection has passed over is down, and is not preferred", async () => {
  const { spread, opening, ready, resolved, workers } = start();
  spread.onClosed(opening());

  const link = ready(B, await resolved(A, B));

  expect([link.address, (await resolved(A, B)).address]).toEqual([B, B]);
  expect(workers()).toEqual([`${A}:9 down`, `${B}:9 new`]);
});

test("a connection prefers no address while all are down", async () => {
  const { spread, resolved } = start();

  spread.onClosed(await resolved(A));

  expect((await resolved(A)).address).toBeUndefined();
});

test.each<[Partial<Link>, string]>([
  [{ state: "connecting" }, A],
  [{ expiresAtMs: START_MS + 1 }, A],
  [{ expiresAtMs: START_MS }, B],
  [{ state: "retired" }, B],
  [{ address: C }, B],
])(
  "beside a connection with %j to the address that chance picks, the next prefers %s",
  async (fields, address) => {
    const { ready, resolved } = start();
    network.draws = "highest";

    Object.assign(ready(B), fields);

    expect((await resolved(A, B)).address).toBe(address);
  },
);

test.each([
  { calls: 5, opening: 4, arrived: 0, laterMs: 1, waitMs: 999 },
  { calls: 5, opening: 4, arrived: 0, laterMs: 1_001, waitMs: 0 },
  { calls: 6, opening: 4, arrived: 0, laterMs: 0, waitMs: 0 },
  { calls: 4, opening: 3, arrived: 0, laterMs: 0, waitMs: 0 },
  { calls: 10, opening: 9, arrived: 4, laterMs: 0, waitMs: 1_000 },
  { calls: 10, opening: 9, arrived: 5, laterMs: 0, waitMs: 100 },
])("a connection with one call holds back a burst only if that is its share: %j", (row) => {
  const { spread, ready, opening, tend } = start();
  const link = ready();
  link.begin();
  tend(row.calls);
  for (const each of times(row.opening, opening).slice(0, row.arrived)) ready(A, each);
  if (row.laterMs > 0) tend(row.calls, row.laterMs);

  expect(spread.burstWaitMs(link, row.calls, START_MS + row.laterMs)).toBe(row.waitMs);
});

test("no call waits for the replacements of old connections", () => {
  const { spread, links, ready, opening, tend } = start({ spreadConnectionsMax: 4 });
  for (const link of times(4, ready)) link.begin();

  times(tend(4, 20_000), opening);

  expect([links.length, spread.burstWaitMs(links[0] as Link, 4, START_MS + 20_000)]).toEqual([
    8, 0,
  ]);
});

test.each([
  [40_000, 0, 40_000],
  [40_000, 1, 80_000],
  [100, 0, 500],
])(
  "with an age of %i ms and a call at %i, idle connections but one close at %i",
  async (connectionAgeMsMax, callMs, closeMs) => {
    const { used, opening, tend, states } = start({ connectionAgeMsMax });
    times(3, used)[1]?.begin();
    opening();
    tend(1, callMs);
    await pass(closeMs - 1);
    expect(states()).not.toContain("retired");

    await pass(1);

    expect(states()).toEqual(["retired", "ready", "ready", "connecting"]);
  },
);

test.each([
  [40_000, [0, 1, 1, 0]],
  [0, [0, 0, 0, 0]],
])(
  "with an age of %i ms, two connections that come and go have %j timers",
  (connectionAgeMsMax, expected) => {
    const { spread, used, links } = start({ connectionAgeMsMax });
    const close = () => spread.onClosed(links.pop() as Link);

    const counts = [used, used, close, close, used, used, close, close].map((step) => {
      step();
      return vi.getTimerCount();
    });

    expect(counts).toEqual([...expected, ...expected]);
  },
);

test("a connection keeps its worker until a response has another name", () => {
  const { spread, ready, name } = start();
  const link = ready();

  const workers = [name(link, "a"), spread.identify(link, new Map()), name(link, "b")];

  expect(workers.map(({ counts }) => counts.name)).toEqual(["a", "a", "b"]);
});

test.each([
  [[], 2],
  [[1, 2, 3], 0],
  [[0, 1, 2, 3], 2],
])("while the connections %j ask for names, a call takes number %i", (asking: number[], chosen) => {
  const { ready, name } = start();
  const connections = [0, 2, 1, 3].map((streamsActive, index) => {
    const link = Object.assign(ready(), { isAskingName: asking.includes(index) });
    if (index === 0) link.begin();
    else name(link, "idle");
    return { link, streamsActive };
  });

  expect(chooseConnection(connections, START_MS)).toBe(connections[chosen]);
});

test.each([
  [{ server: "hypercorn-h2" }, 0, 2_999, "ready"],
  [{ server: "hypercorn-h2" }, 0, 3_000, "retired"],
  [{ server: "hypercorn-h2" }, 1, 3_000, "ready"],
  [{ server: "hypercorn-h2", "stet-worker": "a" }, 0, 3_000, "ready"],
  [{ server: "uvicorn" }, 0, 3_000, "ready"],
])("a connection to %j with %i calls is, %i ms after one, %s", async (head, open, ms, state) => {
  const { spread, ready, tend, states } = start();
  const link = ready();
  spread.identify(link, new Map(Object.entries(head)));
  const worker = link.begin();
  await pass(4_000);
  worker.end();
  if (open > 0) link.begin();

  tend(open + 1, ms);

  expect(states()).toEqual([state]);
});

test("leaving an address retires its ready connections, and new ones avoid it", async () => {
  const { spread, resolved, ready, states } = start();
  const missed = ready(A, await resolved(A, B));
  for (const address of [A, B]) ready(address);

  spread.leave(missed);

  expect([states(), spread.routes.addresses()]).toEqual([["retired", "retired", "ready"], [B]]);
});

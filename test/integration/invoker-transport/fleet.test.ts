// Every transport spreads its calls over a fleet. The workers count what they get. Only the tests
// move the monotonic clock, so they run with the default settings, and also on a busy machine.
import { setTimeout as sleep } from "node:timers/promises";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "#fixtures/eventually";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import type { Transport } from "#runtime/invoker/transport/transport";
import { Pod, publishName, startBalancer } from "./fleet.ts";
import { Recorder } from "./peers.ts";

let skippedMs = 0;

beforeEach(() => {
  const startMs = performance.now();
  skippedMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => startMs + skippedMs);
  return () => clock.mockRestore();
});

describe.each([
  { client: "own", protocol: "h2" },
  { client: "node", protocol: "h2" },
  { client: "own", protocol: "http1" },
] as const)("the $client client over $protocol", ({ client, protocol }) => {
  let transport: Transport;

  function connectTo(uri: string): void {
    transport = createTransport({ uri, protocol }, { http2Client: client });
    onTestFinished(() => transport.close());
  }

  /** Starts a call, and reports its outcome as the invoker does. Resolves with its head. */
  async function call(path: "/hold" | "/short"): Promise<Recorder> {
    const recorder = new Recorder();
    const stream = transport.open({ method: "POST", path, headers: [] }, recorder);
    stream.end();
    recorder.onChunk = () =>
      stream.noteOutcome?.(recorder.status === 200 ? undefined : "The pool is exhausted");
    await (path === "/hold" ? recorder.head() : recorder.over());
    expect(recorder.error).toBeUndefined();
    return recorder;
  }

  /** Has this many calls open at the same time, and returns how many each worker got. */
  async function burst(pods: readonly Pod[], count: number): Promise<number[]> {
    for (const pod of pods) pod.calls = 0;
    const calls = await Promise.all(Array.from({ length: count }, () => call("/hold")));
    for (const pod of pods) pod.release();
    await Promise.all(calls.map((each) => each.over()));
    return pods.map((pod) => pod.calls);
  }

  /** Makes one call after the other, and returns how many each worker got. */
  async function trickle(pods: readonly Pod[], count: number): Promise<number[]> {
    for (const pod of pods) pod.calls = 0;
    for (let made = 0; made < count; made++) {
      skippedMs += 20;
      await call("/short");
    }
    return pods.map((pod) => pod.calls);
  }

  const startPods = (count: number) =>
    Promise.all(Array.from({ length: count }, () => Pod.start(protocol)));

  /** Starts workers at 127.0.0.1, 127.0.0.2 and so on, on one port. */
  async function startAddresses(count: number): Promise<Pod[]> {
    const pods = [await Pod.start(protocol)];
    const port = pods[0]?.port ?? 0;
    while (pods.length < count)
      pods.push(await Pod.start(protocol, { host: `127.0.0.${pods.length + 1}`, port }));
    connectTo(`http://workers.test:${port}`);
    return pods;
  }

  test("each of four workers behind a balancer gets half of its share of 100 calls", async () => {
    const pods = await startPods(4);
    connectTo((await startBalancer(pods)).uri);

    expect(Math.min(...(await burst(pods, 100)))).toBeGreaterThan(12);
  });

  test("an added worker has half of its share within a minute, and no call breaks", async () => {
    const pods = await startPods(2);
    connectTo((await startBalancer(pods)).uri);
    await burst(pods, 24);
    const long = await call("/hold");
    const added = await Pod.start(protocol);
    pods.push(added);

    skippedMs += 41_000;
    await trickle(pods, 3);
    const eventsAfterAge = [...long.events];
    await burst(pods, 24);
    skippedMs += 15_000;

    expect((await burst(pods, 24))[2]).toBeGreaterThanOrEqual(4);
    expect([eventsAfterAge, long.events.at(-1)]).toEqual([["head", "data"], "end"]);
  });

  test("a worker that fails immediately does not attract the calls", async () => {
    const pods = await startPods(3);
    (pods[0] as Pod).isSick = true;
    connectTo((await startBalancer(pods)).uri);
    await burst(pods, 12);
    for (const pod of pods) pod.calls = 0;

    for (let open = 0; open < 60;) {
      skippedMs += 20;
      const recorder = await call("/hold");
      if (recorder.status === 200) open++;
      else await recorder.over();
    }

    // Each new connection that leads to it has to fail once. Choosing by open calls never ends.
    expect(pods[0]?.calls).toBeLessThan(35);
  });

  test("all addresses of a name get calls, and a changed name is followed", async () => {
    const addresses = ["127.0.0.1", "127.0.0.2"];
    publishName("workers.test", addresses);
    const pods = await startAddresses(3);
    const shares = async () => (await trickle(pods, 12)).map((calls) => calls >= 3);
    await eventually(async () => expect(await shares()).toEqual([true, true, false]));

    addresses[0] = "127.0.0.3";
    skippedMs += 5_000;
    await trickle(pods, 4);

    await eventually(async () => expect(await shares()).toEqual([false, true, true]));
    expect((await trickle(pods, 12))[0]).toBe(0);
  });

  test("a name with one address is followed while the old address is up", async () => {
    const addresses = ["127.0.0.1"];
    publishName("workers.test", addresses);
    const pods = await startAddresses(2);
    expect(await trickle(pods, 2)).toEqual([2, 0]);

    addresses[0] = "127.0.0.2";
    skippedMs += 5_000;
    await trickle(pods, 4);

    expect(await trickle(pods, 4)).toEqual([0, 4]);
  });

  test("an address that is down fails no call, is listed, and gets calls when back", async () => {
    publishName("workers.test", ["127.0.0.2", "127.0.0.1"]);
    const pods = await startAddresses(1);
    const port = pods[0]?.port ?? 0;

    expect(await burst(pods, 8)).toEqual([8]);
    await trickle(pods, 4);
    await eventually(() =>
      expect(transport.stats().workers?.()).toContainEqual(
        expect.objectContaining({ name: `127.0.0.2:${port}`, state: "down" }),
      ),
    );
    pods.push(await Pod.start(protocol, { host: "127.0.0.2", port }));
    skippedMs += 20_000;

    await eventually(async () => expect((await trickle(pods, 10))[1]).toBeGreaterThan(0));
  });

  test("a sick address is listed and avoided, until it has recovered", async () => {
    publishName("workers.test", ["127.0.0.1", "127.0.0.2"]);
    const pods = await startAddresses(2);
    const sick = pods[1] as Pod;
    sick.isSick = true;
    await eventually(async () => expect((await trickle(pods, 1))[1]).toBe(1));

    expect((await trickle(pods, 30))[1]).toBeLessThanOrEqual(1);
    expect(transport.stats().workers?.()).toContainEqual(
      expect.objectContaining({ state: "sick", lastFailure: "The pool is exhausted" }),
    );
    sick.isSick = false;
    skippedMs += 45_000;
    await eventually(async () => expect((await trickle(pods, 12))[1]).toBeGreaterThanOrEqual(3));
  });

  test("a name that answers each look-up with another address keeps its connections", async () => {
    let turn = 0;
    publishName("workers.test", () => [`127.0.0.${(turn++ % 3) + 1}`]);
    const pods = await startAddresses(3);

    for (let round = 0; round < 10; round++) await burst(pods, 1 + (round % 2));
    await trickle(pods, 30);

    expect(pods.reduce((sum, { connections }) => sum + connections, 0)).toBeLessThan(15);
    expect(
      transport
        .stats()
        .workers?.()
        .filter(({ state }) => state === "down"),
    ).toEqual([]);
  });

  test("a name's unused IP version is not listed as down, even after an outage", async () => {
    publishName("workers.test", ["::1", "127.0.0.1"]);
    const { port, stop } = await Pod.start(protocol);
    stop();
    connectTo(`http://workers.test:${port}`);
    const listed = () =>
      transport
        .stats()
        .workers?.()
        .map(({ name, state }) => `${name} ${state}`);
    const refused = new Recorder();
    transport.open({ method: "POST", path: "/short", headers: [] }, refused).end();
    await refused.over();
    expect(listed()).toEqual([expect.stringMatching(/ down$/)]);

    skippedMs += 2_000;
    await trickle([await Pod.start(protocol, { port })], 3);

    expect(listed()).toEqual([`127.0.0.1:${port} new`]);
  });

  // Over HTTP/1.1, a worker is an address.
  if (protocol === "http1") return;

  test("a single request, as for discovery, connects to one of many addresses", async () => {
    publishName("workers.test", ["127.0.0.1", "127.0.0.2", "127.0.0.3"]);
    await trickle(await startAddresses(3), 1);

    expect(transport.stats().connectionsOpenedTotal).toBe(1);
  });

  test("a pool without calls closes its old connections but one", async () => {
    const pod = await Pod.start(protocol);
    const uri = `http://127.0.0.1:${pod.port}`;
    transport = createTransport({ uri, protocol }, { http2Client: client, connectionAgeMsMax: 50 });
    onTestFinished(() => transport.close());
    await burst([pod], 8);
    await eventually(() => expect(transport.stats().connections).toBeGreaterThanOrEqual(8));

    skippedMs += 50;

    await eventually(() => expect(transport.stats().connections).toBe(1));
  });

  test("few callers reach a worker that their first connections have missed", async () => {
    const [one, two] = (await startPods(2)) as [Pod, Pod];
    const pods = [one, one, one, one];
    connectTo((await startBalancer(pods)).uri);
    await burst([one], 4);
    pods.fill(two, 2);

    await eventually(async () => expect((await burst([one, two], 4))[1]).toBeGreaterThan(0));
  });

  /** Two workers have answered through a balancer, and then leave. */
  async function leaveBalancer() {
    const old = await Promise.all(["a", "b"].map((name) => Pod.start(protocol, { name })));
    const pods = [...old];
    const balancer = await startBalancer(pods);
    connectTo(balancer.uri);
    await eventually(async () => expect(await burst(old, 8)).not.toContain(0));
    for (const pod of old) pod.leave();
    await eventually(() =>
      expect(transport.stats()).toMatchObject({ connections: 0, connecting: 0 }),
    );
    return { pods, balancer };
  }

  test("a call reaches the new worker while its balancer still picks stopped ones", async () => {
    const { pods, balancer } = await leaveBalancer();
    const [stopped, fresh] = [pods[0] as Pod, await Pod.start(protocol, { name: "c" })];
    pods.splice(0, 2, stopped, stopped, stopped, stopped);
    pods[(balancer.connections() + 3) % 4] = fresh;

    await call("/short");

    expect(fresh.calls).toBe(1);
  });

  test("once all workers of a balancer are gone, only the first call tries several", async () => {
    const { balancer } = await leaveBalancer();
    const tries: number[] = [];

    for (let made = 0; made < 2; made++) {
      const [refused, before] = [new Recorder(), balancer.connections()];
      transport.open({ method: "POST", path: "/short", headers: [] }, refused).end();
      await refused.over();
      expect(refused.error?.code).toBe("CONNECT_FAILED");
      tries.push(balancer.connections() - before);
    }

    expect(tries).toEqual([9, 1]);
  });

  test("a balancer that closes its connections only after seconds gets two", async () => {
    const { pods, balancer } = await leaveBalancer();
    const { port } = pods[0] as Pod;
    const slow = {
      get port() {
        skippedMs += 3_000;
        return port;
      },
    };
    pods.splice(0, 2, slow as Pod);
    const [refused, before] = [new Recorder(), balancer.connections()];

    transport.open({ method: "POST", path: "/short", headers: [] }, refused).end();
    await refused.over();

    expect([refused.error?.code, balancer.connections() - before]).toEqual(["CONNECT_FAILED", 2]);
  });

  test("a call fails without a loop of connections while the only worker leaves", async () => {
    const pod = await Pod.start(protocol);
    connectTo(`http://127.0.0.1:${pod.port}`);
    const long = await call("/hold");
    pod.leave();
    await eventually(() =>
      expect(transport.stats().workers?.()).toMatchObject([{ state: "leaving" }]),
    );

    const refused = new Recorder();
    transport.open({ method: "POST", path: "/short", headers: [] }, refused).end();
    await refused.over();
    pod.release();
    await long.over();

    expect([refused.error?.code, long.events.at(-1)]).toEqual(["CONNECT_FAILED", "end"]);
    expect(transport.stats().connectionsOpenedTotal).toBeLessThan(4);
  });

  // The stock client does not ping a connection before it uses it.
  if (client === "own") {
    test("many calls fail if every connection stays silent", async () => {
      const frozen = await Pod.start(protocol);
      const { uri } = await startBalancer([frozen], { frozen });
      const silent = createTransport({ uri, protocol }, { connectTimeoutMs: 1_500 });
      onTestFinished(() => silent.close());
      const calls = Array.from({ length: 1_000 }, () => new Recorder());

      for (const each of calls) silent.open({ method: "POST", path: "/", headers: [] }, each);
      await Promise.all(calls.map((each) => each.over()));

      expect(new Set(calls.map(({ error }) => error?.code))).toEqual(new Set(["CONNECT_TIMEOUT"]));
      expect(silent.stats().connectionsOpenedTotal).toBe(8 + 3);
    });

    test("calls do not wait for a frozen worker that got the first connection", async () => {
      const [frozen, sound] = (await startPods(2)) as [Pod, Pod];
      const pods = [frozen, sound];
      const balancer = await startBalancer(pods, { frozen });
      connectTo(balancer.uri);

      expect(await trickle(pods, 1)).toEqual([0, 1]);
    });

    test("a burst after a quiet time also goes to a worker that answers pings late", async () => {
      const pods = (await startPods(2)) as [Pod, Pod];
      const balancer = await startBalancer(pods);
      connectTo(balancer.uri);
      await burst(pods, 64);
      skippedMs += 11_000;
      const resume = balancer.silence(pods[1]);

      const shares = burst(pods, 40);
      // The timers of the pool run, and find the pings overdue.
      for (let step = 0; step < 6; step++) {
        await sleep(15);
        skippedMs += 12;
      }
      resume();

      expect(Math.min(...(await shares))).toBeGreaterThanOrEqual(10);
    });

    test("a call gets a new connection if all of a full pool's have gone silent", async () => {
      const [lost, next] = (await startPods(2)) as [Pod, Pod];
      const pods = [lost];
      const balancer = await startBalancer(pods);
      connectTo(balancer.uri);
      await burst(pods, 64);
      await eventually(() => expect(transport.stats().connections).toBe(64));
      balancer.silence(lost);
      pods[0] = next;
      skippedMs += 2_000;
      const ticking = setInterval(() => (skippedMs += 20), 5);
      onTestFinished(() => clearInterval(ticking));

      expect(await trickle([lost, next], 1)).toEqual([0, 1]);
    });
  }

  test("workers that all give the same name still share the calls", async () => {
    const pods = await Promise.all([0, 1].map(() => Pod.start(protocol, { name: "localhost/1" })));
    connectTo((await startBalancer(pods)).uri);
    await burst(pods, 8);

    expect(Math.min(...(await burst(pods, 40)))).toBeGreaterThan(10);
  });

  test("workers with names are listed, and get equal shares", async () => {
    const [one, two] = [
      await Pod.start(protocol, { name: "one" }),
      await Pod.start(protocol, { name: "two" }),
    ];
    // The balancer is unfair, as one that picks at random can be.
    connectTo((await startBalancer([one, one, one, two])).uri);
    await burst([one, two], 16);
    await trickle([one, two], 16);
    skippedMs += 11_000;
    await call("/hold");

    expect(await burst([one, two], 39)).toEqual([expect.closeTo(20, -1), expect.closeTo(20, -1)]);
    const listed = transport.stats().workers?.() ?? [];
    expect(listed.map(({ name, state }) => `${name} ${state}`).sort()).toEqual([
      "one ready",
      "two ready",
    ]);
    expect(listed.reduce((sum, { calls }) => sum + calls, 0)).toBe(72);
    await eventually(() =>
      expect(transport.stats().workers?.()).toMatchObject([{ openCalls: 0 }, { openCalls: 0 }]),
    );
  });

  // The stock client asks for no names.
  if (client === "node") return;

  test("new connections to a sick worker with a name cost no calls", async () => {
    const pods = await Promise.all(["a", "b", "c"].map((name) => Pod.start(protocol, { name })));
    const sick = pods[0] as Pod;
    connectTo((await startBalancer(pods)).uri);
    await burst(pods, 6);
    sick.isSick = true;
    await trickle(pods, 12);
    sick.calls = 0;
    const isSettled = () => transport.stats().connecting === 0;

    for (let open = 0; open < 24;) {
      skippedMs += 20;
      const recorder = await call("/hold");
      if (recorder.status === 200) open++;
      else await recorder.over();
      await eventually(() => expect(isSettled() && transport.stats().streamsActive).toBe(open));
    }

    expect(transport.stats().connections).toBeGreaterThan(20);
    expect(sick.calls).toBeLessThan(5);
  });
});

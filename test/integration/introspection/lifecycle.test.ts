import { afterEach, describe, expect, test } from "vitest";
import type { Introspection, IntrospectionOptions } from "#api/introspection/index";
import { keyedPartitionKey } from "#core/model/index";
import { eventually } from "#fixtures/eventually";
import { expectNothingHeld } from "#fixtures/nothing-held";
import type { StateRow } from "#runtime/partition/index";
import { FakeScanner, invocationRow, rowsOf, startIntrospection } from "./introspection-harness.ts";

/** A bound for hangs: 600 MB pass between the processes, and machines are shared. */
const LONG = { timeout: 300_000 };

const open: Introspection[] = [];

afterEach(async () => {
  const used = open.splice(0);
  await expectNothingHeld(...used);
  for (const introspection of used) await introspection.close();
});

function start(scanner: FakeScanner, options: Partial<IntrospectionOptions> = {}): Introspection {
  const introspection = startIntrospection(scanner, options);
  open.push(introspection);
  return introspection;
}

function stateRows(count: number): readonly StateRow[] {
  return Array.from({ length: count }, (_item, index) => ({
    partitionKey: keyedPartitionKey(`key-${index}`),
    service: "Counter",
    serviceKey: `key-${index}`,
    scope: undefined,
    key: "count",
    value: new TextEncoder().encode(`${index}`),
  }));
}

describe("introspection", () => {
  test("a large answer arrives complete, in several chunks", async () => {
    const scanner = new FakeScanner();
    scanner.pageSize = 500;
    scanner.stateRows = stateRows(10_000);
    const introspection = start(scanner);
    const { chunks, contentType } = await introspection.query("SELECT * FROM state", "json");
    expect(contentType).toBe("application/json");
    const parts: string[] = [];
    for await (const chunk of chunks) parts.push(new TextDecoder().decode(chunk));
    expect(parts.length).toBeGreaterThan(1);
    const { rows } = JSON.parse(parts.join("")) as { rows: { service_key: string }[] };
    expect(new Set(rows.map((row) => row.service_key)).size).toBe(10_000);
  });

  test("queries run side by side, up to the limit, and the others wait", async () => {
    const scanner = new FakeScanner();
    scanner.stateRows = stateRows(100);
    const introspection = start(scanner, { queriesMax: 2 });
    const counts = await Promise.all(
      Array.from({ length: 8 }, (_item, index) =>
        rowsOf(introspection, `SELECT count(*) + ${index} AS n FROM state`),
      ),
    );
    expect(counts.map(([row]) => row?.["n"])).toEqual([100, 101, 102, 103, 104, 105, 106, 107]);
  });

  test("more queries than may wait are refused with 429", async () => {
    const introspection = start(new FakeScanner(), { queriesMax: 1 });
    const outcomes = await Promise.allSettled(
      Array.from({ length: 80 }, () => rowsOf(introspection, "SELECT 1 AS a")),
    );
    const refused = outcomes.filter(({ status }) => status === "rejected");
    expect(refused.length).toBe(15);
    expect(refused[0]).toMatchObject({ reason: { status: 429, message: "Rate limited" } });
  });

  test("a query that reads too many rows fails and says what to do", async () => {
    const scanner = new FakeScanner();
    scanner.invocationRows = Array.from({ length: 30 }, () => invocationRow());
    const introspection = start(scanner, { rowsMax: 10 });
    await expect(rowsOf(introspection, "SELECT count(*) FROM sys_invocation")).rejects.toThrow(
      "the query reads more than 10 rows of sys_invocation; add a condition such as id = '…'",
    );
    expect(scanner.pagesRead).toBeLessThan(10);
  });

  test("a query that runs too long is cancelled, and the next one is served", async () => {
    const introspection = start(new FakeScanner(), { queryTimeoutMs: 300, queriesMax: 1 });
    const endless =
      "SELECT count(*) FROM range(10000000) a, range(10000000) b WHERE a.value + b.value = 7";
    await expect(rowsOf(introspection, endless)).rejects.toThrow("took too long");
    // The limit holds for this one, too, and the engine may still be loading.
    await expect.poll(() => rowsOf(introspection, "SELECT 1 AS a")).toEqual([{ a: 1 }]);
  });

  test("a reader that leaves early cancels the query and frees its place", async () => {
    const scanner = new FakeScanner();
    scanner.pageSize = 500;
    scanner.stateRows = stateRows(20_000);
    const introspection = start(scanner, { queriesMax: 1 });
    const { chunks } = await introspection.query("SELECT * FROM state", "json");
    for await (const chunk of chunks) {
      expect(chunk.length).toBeGreaterThan(0);
      break;
    }
    expect(await rowsOf(introspection, "SELECT 1 AS a")).toEqual([{ a: 1 }]);
  });

  test("a reader that stalls loses its place when others wait, and learns of it", async () => {
    const scanner = new FakeScanner();
    scanner.pageSize = 500;
    scanner.stateRows = stateRows(20_000);
    const introspection = start(scanner, { queriesMax: 1, stallTimeoutMs: 10 });
    const answer = await introspection.query("SELECT * FROM state", "json");
    const reader = answer.chunks[Symbol.asyncIterator]();
    await reader.next();

    expect(await rowsOf(introspection, "SELECT 1 AS a")).toEqual([{ a: 1 }]);
    await expect(reader.next()).rejects.toThrow("cancelled");
  });

  test("a reader that is slow stays when others have waited before", async () => {
    const scanner = new FakeScanner();
    scanner.pageSize = 500;
    scanner.stateRows = stateRows(10_000);
    const introspection = start(scanner, { queriesMax: 1, stallTimeoutMs: 10 });
    await Promise.all([1, 2].map((number) => rowsOf(introspection, `SELECT ${number} AS a`)));

    const { chunks } = await introspection.query("SELECT * FROM state", "json");
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) {
      if (parts.push(chunk) === 1) await new Promise((resolve) => setTimeout(resolve, 100));
    }

    expect(Buffer.concat(parts).toString()).toMatch(/\]\}$/);
  });

  test("a client that leaves while it reads ends its query", async () => {
    const scanner = new FakeScanner();
    scanner.pageSize = 500;
    scanner.stateRows = stateRows(10_000);
    const introspection = start(scanner, { queriesMax: 1, stallTimeoutMs: 600_000 });
    const client = new AbortController();
    const { chunks } = await introspection.query("SELECT * FROM state", "json", {
      signal: client.signal,
    });
    await chunks[Symbol.asyncIterator]().next();

    client.abort();

    expect(await rowsOf(introspection, "SELECT 1 AS a")).toEqual([{ a: 1 }]);
  });

  test("a client that leaves while its query waits gives back its place in the queue", async () => {
    const scanner = new FakeScanner();
    const introspection = start(scanner, { queriesMax: 1 });
    const running = new AbortController();
    scanner.onPage = () => new Promise(() => {});
    scanner.stateRows = stateRows(1);
    const first = introspection.query("SELECT * FROM state", "json", { signal: running.signal });
    const client = new AbortController();
    const queued = introspection.query("SELECT 1 AS a", "json", { signal: client.signal });
    await eventually(() => expect(introspection.held()["waitingQueries"]).toBe(1));

    client.abort();

    await expect(queued).rejects.toThrow("cancelled");
    expect(introspection.held()["waitingQueries"]).toBe(0);
    running.abort();
    await expect(first).rejects.toThrow("cancelled");
  });

  test("a query whose client leaves before the answer begins is cancelled", async () => {
    const scanner = new FakeScanner();
    const introspection = start(scanner, { queriesMax: 1 });
    const client = new AbortController();
    const scanned = Promise.withResolvers<void>();
    scanner.onPage = () => {
      scanned.resolve();
      return new Promise(() => {});
    };
    scanner.stateRows = stateRows(1);
    const running = introspection.query("SELECT * FROM state", "json", { signal: client.signal });
    const queued = introspection.query("SELECT 1 AS a", "json", { signal: client.signal });
    await scanned.promise;
    const outcomes = [running, queued].map((query) => expect(query).rejects.toThrow("cancelled"));

    client.abort();

    await Promise.all(outcomes);
    expect(await rowsOf(introspection, "SELECT 2 AS a")).toEqual([{ a: 2 }]);
  });

  test("a query that needs too much memory fails, and the next one is served", async () => {
    const introspection = start(new FakeScanner(), {
      memoryBytesMax: 32 * 1024 * 1024,
      queriesMax: 1,
    });
    const greedy = "SELECT array_agg(value ORDER BY value DESC) AS l FROM range(20000000)";
    await expect(rowsOf(introspection, greedy)).rejects.toMatchObject({ status: 500 });
    expect(await rowsOf(introspection, "SELECT 1 AS a")).toEqual([{ a: 1 }]);
  });

  test("large values are encoded within the heap of the query process", LONG, async () => {
    const scanner = new FakeScanner();
    scanner.pageSize = 10;
    const value = new Uint8Array(1024 * 1024).fill(120);
    scanner.stateRows = stateRows(200).map((row) => ({ ...row, value }));
    const introspection = start(scanner);

    let byteCount = 0;
    const { chunks } = await introspection.query("SELECT value FROM state", "json");
    for await (const chunk of chunks) byteCount += chunk.length;

    expect(byteCount).toBeGreaterThan(200 * value.length);
  });

  test("the query process is released when idle, and comes back", async () => {
    const introspection = start(new FakeScanner(), { idleTimeoutMs: 0 });
    expect(await rowsOf(introspection, "SELECT 1 AS a")).toEqual([{ a: 1 }]);
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(await rowsOf(introspection, "SELECT 2 AS a")).toEqual([{ a: 2 }]);
  });

  test("the query process is loaded before somebody asks, and released if nobody does", async () => {
    const introspection = start(new FakeScanner(), { idleTimeoutMs: 0 });
    introspection.prepare();
    expect(await rowsOf(introspection, "SELECT 1 AS a")).toEqual([{ a: 1 }]);
    introspection.prepare();
    await new Promise((resolve) => setTimeout(resolve, 50));
    introspection.prepare();
    expect(await rowsOf(introspection, "SELECT 2 AS a")).toEqual([{ a: 2 }]);
  });

  test("closing fails what runs with 503, and what comes later", async () => {
    const introspection = start(new FakeScanner());
    const running = rowsOf(introspection, "SELECT count(*) FROM range(10000000) a, range(1000) b");
    const outcome = expect(running).rejects.toMatchObject({ status: 503 });
    await introspection.close();
    await outcome;
    await expect(rowsOf(introspection, "SELECT 1")).rejects.toMatchObject({ status: 503 });
  });
});

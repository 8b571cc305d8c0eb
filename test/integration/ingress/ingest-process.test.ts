// A producer goes on while the server is killed. Needs the built server.
import { expect, onTestFinished, test, vi } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { startGreeter } from "#fixtures/sample/greeter";
import { registerSample } from "#fixtures/sample/registration";
import { type IngestRecord, ingest, type Refusal } from "#libraries/client/index";

const RECORDS = 3_000;
const KEYS = 20;
const KILLS = 2;
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 120_000;

function* records(): Generator<IngestRecord> {
  for (let offset = 0; offset < RECORDS; offset++) {
    yield { offset, service: "Counter", handler: "add", key: `k${offset % KEYS}`, input: 1 };
  }
  // One that nobody can take.
  yield { offset: RECORDS, service: "Counter", handler: "nothing", key: "k" };
}

test("records take effect once, though the server is killed and they are sent again", {
  timeout: TIMEOUT_MS,
}, async () => {
  // The sample says what it does, for each of them.
  vi.spyOn(console, "log").mockReturnValue();
  const [port = 0] = await findFreePorts(1);
  onTestFinished(await startGreeter(port));
  const node = await NodeProcess.start();
  try {
    expect(await registerSample(node.admin, port)).toBeUndefined();
    const committed: number[] = [];
    const refused: Refusal[] = [];
    const ingesting = ingest({
      to: new URL(node.ingress).host,
      producer: "test",
      records: records(),
      onCommitted: (offset) => committed.push(offset),
      onRefused: (refusal) => refused.push(refusal),
    });
    for (let kill = 0; kill < KILLS; kill++) {
      const before = committed.length;
      await expect.poll(() => committed.length, { timeout: TIMEOUT_MS }).toBeGreaterThan(before);
      await node.end("SIGKILL");
      node.spawn();
      await node.whenReady();
    }
    await ingesting;

    expect(committed.at(-1)).toBe(RECORDS);
    expect(refused).toMatchObject([{ offset: RECORDS, code: "HANDLER_NOT_FOUND" }]);
    const counts = () => Promise.all(Array.from({ length: KEYS }, (_, key) => countOf(node, key)));
    const expected = Array(KEYS).fill(RECORDS / KEYS);
    await expect.poll(counts, { timeout: TIMEOUT_MS }).toEqual(expected);
  } finally {
    await node.dispose();
  }
});

async function countOf({ ingress: url }: NodeProcess, key: number): Promise<number> {
  const response = await fetch(`${url}/Counter/k${key}/get`);
  return Number(await response.json());
}

/** Measures replays: of one very long journal, and of many long ones that wake at once. */
import { LongJournals } from "#fixtures/long-journals/long-journals";
import type { JournalPlan } from "#fixtures/long-journals/services";
import { peakBytes } from "./process-usage.ts";
import { Server, type ServerOptions } from "./servers.ts";

const MB = 1_000_000;
const STEPS = 10_000;
const SUSPENSIONS = 4;
const WOKEN = 200;
const LIMIT_BYTES = 256 * 1024 * 1024;
const GROWTH_BYTES_MAX = LIMIT_BYTES + 100 * MB;

interface Run {
  readonly server: ServerOptions;
  scaled(count: number): number;
  report(what: string, value: string): void;
}

/** Reports the figures. Throws if a result is wrong, or if Stet grows by more than it may. */
export async function measureLongJournals(run: Run): Promise<void> {
  await measureOneJournal(run);
  await measureWaking(run);
}

async function measureOneJournal({ server: options, scaled, report }: Run): Promise<void> {
  const waitsEvery = scaled(STEPS / SUSPENSIONS);
  const plan = { steps: waitsEvery * SUSPENSIONS, stepBytes: 20_000, waitsEvery };
  const what = `${plan.steps} steps of 20 kB, suspended ${SUSPENSIONS} times`;
  await using opened = new AsyncDisposableStack();
  const server = opened.adopt(await Server.start(options), (each) => each.stop());
  const journals = await deploy(server, opened);
  const startCpuMs = server.cpuMs;
  const id = await journals.send("running", plan);
  for (let count = 0; count < SUSPENSIONS; count++) {
    await journals.whenWaiting(1);
    await journals.suspend();
    await journals.wake();
  }
  await requireResults(journals, [id], plan);
  report(`${what}: CPU`, `${((server.cpuMs - startCpuMs) / 1_000).toFixed(1)} s`);
  report(`${what}: peak`, megabytes(peakBytes(server.pid)));
}

async function measureWaking({ server: given, scaled, report }: Run): Promise<void> {
  const options = { ...given, environment: { WORKER__INVOKER__MEMORY_LIMIT: "256 MiB" } };
  const plan = { steps: 50, stepBytes: 100_000 };
  const what = `${scaled(WOKEN)} journals of 5 MB wake at once`;
  await using opened = new AsyncDisposableStack();
  let server = await Server.start(options);
  opened.defer(() => server.stop());
  const journals = await deploy(server, opened);
  const ids = await journals.record("suspending", scaled(WOKEN), plan);
  await journals.whenSuspended();
  // After a restart, the peak leaves out the recording.
  await server.stop();
  server = await Server.start({ ...options, keepsData: true });
  const { residentBytes, cpuMs } = server;
  await journals.wake();
  await requireResults(journals, ids, plan);
  const growth = peakBytes(server.pid) - residentBytes;
  report(`${what}: CPU`, `${((server.cpuMs - cpuMs) / 1_000).toFixed(1)} s`);
  report(`${what}: growth`, `${megabytes(growth)}, from ${megabytes(residentBytes)}`);
  if (server.target === "stet" && growth >= GROWTH_BYTES_MAX) {
    throw new Error(`${what}: the node may grow by ${megabytes(GROWTH_BYTES_MAX)} at most`);
  }
}

async function deploy(server: Server, opened: AsyncDisposableStack): Promise<LongJournals> {
  const journals = new LongJournals({
    ingress: `http://127.0.0.1:${server.ingressPort}`,
    admin: `http://127.0.0.1:${server.adminPort}`,
  });
  opened.defer(() => journals.stop());
  await journals.deploy();
  return journals;
}

async function requireResults(journals: LongJournals, ids: readonly string[], plan: JournalPlan) {
  const wrong = await journals.wrongResults(ids, plan);
  if (wrong.length > 0) throw new Error(`${wrong.length} results are wrong, such as ${wrong[0]}`);
}

function megabytes(bytes: number): string {
  return `${(bytes / MB).toFixed(0)} MB`;
}

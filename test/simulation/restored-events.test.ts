// A receiver of webhooks hears of a cluster, and then of copies that are restored from its backup.
import { afterEach, expect, test, vi } from "vitest";
import { decodeJson } from "#base/json-bytes";
import type { RequestStream, StreamHandlers } from "#invoker";
import "#events";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";
import { BANK_HANDLERS } from "./nodes/sim-bank.ts";
import { SimDeployment } from "./nodes/sim-deployment.ts";

const PATH = "/hooks";

afterEach(() => void vi.restoreAllMocks());

/** Ids by what the events say, apart from times and ids of invocations. */
function listen(): Map<string, Set<string>> {
  const heard = new Map<string, Set<string>>();
  const { transport } = SimDeployment.prototype;
  vi.spyOn(SimDeployment.prototype, "transport").mockImplementation(function (
    this: SimDeployment,
    process,
  ) {
    const others = transport.call(this, process);
    const receive = (id: string, handlers: StreamHandlers): RequestStream => ({
      ...{ bufferedBytes: 0, reset() {}, pauseReading() {}, resumeReading() {} },
      write(body) {
        const { data } = decodeJson<{ data: object }>(body as Uint8Array);
        const said = JSON.stringify({ ...data, invocation_id: undefined });
        heard.set(said, (heard.get(said) ?? new Set<string>()).add(id));
        return true;
      },
      end: () =>
        void process.after(1, () => {
          handlers.onHead(204, new Map());
          handlers.onEnd();
        }),
    });
    return {
      ...others,
      open: (request, handlers) =>
        request.path === PATH
          ? receive(new Map(request.headers).get("webhook-id") ?? "", handlers)
          : others.open(request, handlers),
    };
  });
  return heard;
}

/** Each account tells of each move. */
function announceMoves(): void {
  const add = BANK_HANDLERS.get("Account/add") as Handler;
  const announce: Handler = async (attempt, data) => {
    await attempt.send({ service: "stet.events.out", handler: "send", key: attempt.key }, { data });
    return add(attempt, data);
  };
  const handlers = new Map(BANK_HANDLERS).set("Account/add", announce);
  const bankHandlers: Iterable<[string, Handler]> = BANK_HANDLERS;
  vi.spyOn(bankHandlers, Symbol.iterator).mockImplementation(() => handlers.entries());
}

async function put({ world, cluster }: BackedUpBank, path: string, json: object): Promise<void> {
  const request = { port: "admin", method: "PUT", path: `/stet/events/${path}`, json } as const;
  const answer = await world.settle(Promise.resolve(cluster.servers[0]?.ask(request)), 60_000);
  expect(answer?.status).toBeLessThan(300);
}

test("repeated events have their first ids, also with other partitions", async () => {
  const heard = listen();
  announceMoves();
  const bank = await BackedUpBank.start({
    seed: 1,
    machines: 3,
    settings: { partitionCount: 4 },
    backup: { intervalMs: undefined, archiveIntervalMs: undefined },
  });
  await put(bank, "destinations/out", { url: `http://receiver${PATH}` });
  for (const service of ["Bank", "Program"]) {
    await put(bank, `rules/${service}`, { destination: "out", service });
    await put(bank, `rules/${service}-again`, { destination: "out", service });
  }
  let isWorking = true;
  const clients = Array.from({ length: 6 }, () => bank.work(() => isWorking));
  bank.cluster.delay([1, 120]);
  await bank.world.runFor(1_500);
  await bank.backUp();
  await bank.world.runFor(1_000);
  isWorking = false;
  await bank.world.settle(Promise.all(clients), 60_000);
  await bank.finish();
  const first = structuredClone(heard);
  expect(new Set([...first.values()].flatMap((ids) => [...ids])).size).toBe(first.size);

  for (const restorePartitions of [4, 3]) {
    heard.clear();
    const copy = await bank.restored({ restoreBackup: "latest", restorePartitions });
    await copy.finish();
    const ofBackup = heard.size;
    // Clients repeat their calls; those that the backup has are joined.
    const caller = copy.caller();
    for (const { name, from, to, amount, id } of bank.orders) {
      const call = [
        { name: "Bank/transfer", idempotencyKey: name },
        { name: "Program/run", idempotencyKey: name },
        { name: "Flow/run", key: name },
      ].find((each) => caller.idOf(each) === id);
      const input = { name, from, to, amount };
      await copy.world.settle(caller.invoke({ name: "", ...call, input }, "send"), 60_000);
    }
    await copy.finish();

    expect([ofBackup > 0, heard.size > ofBackup]).toEqual([true, true]);
    expect(heard).toEqual(new Map([...first].filter(([said]) => heard.has(said))));
  }
});

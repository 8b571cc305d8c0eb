/** A simulated cluster with backups and two services of objects, `Note` and `Draft`. */
import type { ListedObject } from "#core/api-types/object-lists";
import type { ListedScopes } from "#runtime/objects/object-lists";
import { BackedUpBank, type BankOptions } from "../nodes/backed-up-bank.ts";
import { leaderOf } from "../nodes/node-checks.ts";
import { decodeValue } from "../nodes/sim-attempt.ts";
import type { SimServer } from "../nodes/sim-server.ts";

export const SERVICES = ["Note", "Draft"] as const;

export interface ObjectName {
  readonly scope: string | undefined;
  readonly service: string;
  readonly key: string;
}

/** Both have the handlers `write` and `expiring`. */
export function servicesWith(metadataOf: (service: string) => Record<string, string>): object[] {
  return SERVICES.map((name) => ({
    name,
    ty: "VIRTUAL_OBJECT",
    metadata: metadataOf(name),
    handlers: ["write", "expiring"].map((handler) => ({ name: handler, ty: "EXCLUSIVE" })),
    idempotencyRetention: 86_400_000,
    retryPolicyInitialInterval: 50,
    retryPolicyMaxInterval: 1_000,
  }));
}

export function startNotes(options: Partial<BankOptions>): Promise<BackedUpBank> {
  const settings = { partitionCount: 2, digestIntervalMs: 0, concurrentAttemptsMax: 1_000 };
  const backup = { intervalMs: undefined, archiveIntervalMs: undefined };
  return BackedUpBank.start({ seed: 1, machines: 1, settings, backup, ...options });
}

/** Repeats the call until it is answered. */
export async function callWrite(bank: BackedUpBank, name: ObjectName, id: string, json: unknown) {
  const scope = name.scope === undefined ? "" : `/scope/${name.scope}`;
  const path = `/restate${scope}/call/${name.service}/${name.key}/write`;
  const request = { method: "POST", path, headers: { "idempotency-key": id }, json };
  const { status, body } = await bank.caller().request({ port: "ingress", ...request });
  if (status !== 200) throw new Error(`${path} is answered with ${status} ${Buffer.from(body)}`);
}

/** One page from one node; undefined if the node is down, or ends meanwhile. */
export function askList({ run }: SimServer, service: string, range: ListedScopes, query: object) {
  const lists = run?.node?.objectLists;
  type Page = Awaited<ReturnType<NonNullable<typeof lists>["list"]>>;
  return new Promise<Page | undefined>((resolve, reject) => {
    if (run === undefined || lists === undefined) return resolve(undefined);
    const lose = (): void => resolve(undefined);
    run.waiting.add(lose);
    run.process.after(0, () => {
      const listing = lists.list(service, range, query);
      void listing.then(resolve, reject).finally(() => run.waiting.delete(lose));
    });
  });
}

/** All objects of a service, with the values of their state, as the leaders have stored them. */
export async function readStates(bank: BackedUpBank, service: string): Promise<ListedObject[]> {
  const objects = new Map<string, ListedObject>();
  const read = async () => {
    for (const partitionId of bank.cluster.partitionIds) {
      const host = leaderOf(bank.cluster.servers, partitionId)?.host;
      if (host === undefined) return false;
      await host.flush();
      for await (const { instance, key: name, value } of host.tables(partitionId).state()) {
        const [scope, found, key = ""] = instance.split("/");
        if (found !== service) continue;
        const values = { ...objects.get(instance)?.values, [name]: decodeValue(value) };
        objects.set(instance, { scope: scope || null, key, values } as ListedObject);
      }
    }
    return true;
  };
  for (let tries = 0; !(await bank.world.settle(read())); tries++) {
    if (tries === 100) throw new Error("A partition has no leader");
    objects.clear();
    await bank.world.runFor(500);
  }
  const nameOf = ({ scope, key }: ListedObject) => `${scope ?? ""}\0${key}`;
  return [...objects.values()].sort((left, right) => (nameOf(left) < nameOf(right) ? -1 : 1));
}

// Each maximum that a cluster can grow into is reported at four fifths, and has a way back.
import type { Command } from "commander";
import { beforeEach, expect, test } from "vitest";
import { OperatorBoard } from "#api/admin/board/board";
import { ContractRegistry } from "#api/contracts/index";
import { decodeJson, encodeJson } from "#base/json-bytes";
import {
  type EventsDocument,
  withoutDestination,
  withoutRule,
} from "#connectors/events/events-document";
import { KafkaClusterRegistry } from "#connectors/kafka/index";
import { SubscriptionRegistry } from "#connectors/subscriptions/subscription-registry";
import { NEWEST_FORMAT } from "#core/records/formats";
import { cart, register } from "#fixtures/release-registry";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { findNearMaximums, formatMaximum, MAXIMUMS } from "#node/health/maximums";
import { RuleRegistry, SchemaRegistry } from "#runtime/schema/index";
import { applyReleaseDecision } from "#runtime/schema/release-changes";
import { TokenRegistry } from "#security/auth/token-registry";
import { RevocationRegistry } from "#security/ca/revocation-registry";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../integration/admin/admin-harness.ts";
import { createTestProgram } from "../cli/operator/fake-cluster.ts";

const KIB = 1024;
const DAY_MS = 86_400_000;

async function openCluster() {
  const [documents, clock] = [new MemoryDocuments(), new FakeClock()];
  const format = () => NEWEST_FORMAT;
  const options = { documents, clock, logger: SILENT_LOGGER, format, onChange: () => undefined };
  const schema = { defaults: STANDARD_SCHEMA_DEFAULTS, routingHeaders: [] };
  const registry = await SchemaRegistry.open({
    ...options,
    ...schema,
    random: new CountingRandom(),
  });
  const keys = { counts: { destroyed: 0, rotated: 0 } };
  return { options, documents, clock, keys, registry, rules: await RuleRegistry.open(options) };
}

let cluster: Awaited<ReturnType<typeof openCluster>>;
beforeEach(async () => {
  cluster = await openCluster();
});

async function notice(): Promise<string | undefined> {
  const [finding] = await findNearMaximums({ ...cluster, nowMs: cluster.clock.nowMs() });
  return finding?.detail;
}

const names = (count: number) => Array.from({ length: count }, (_, i) => `n${i}`);
const text = (bytes: number) => "x".repeat(bytes);

/** Adds things named `n0`, `n1` and so on, and returns a function that removes `n0`. */
type Fill = () => Promise<() => Promise<unknown>>;

function rules(count: number, more: object): Fill {
  return async () => {
    const write = { concurrency: 1, description: undefined, disabled: false, ...more };
    const precondition = { kind: "none" } as const;
    await cluster.rules.put(names(count).map((pattern) => ({ ...write, pattern, precondition })));
    return () => cluster.rules.delete([{ pattern: "n0", expectedVersion: undefined }]);
  };
}

function subscriptions(count: number, source: string): Fill {
  return async () => {
    const registry = await SubscriptionRegistry.open(cluster.documents, "1", SILENT_LOGGER);
    const all = names(count).map((id) => ({ id, source, options: {} }) as never);
    await registry.change((document) => ({ ...document, subscriptions: all }));
    return () => registry.change((document) => ({ ...document, subscriptions: all.slice(1) }));
  };
}

function events(list: "destinations" | "rules", count: number, padding = ""): Fill {
  return async () => {
    const { documents } = cluster;
    const items = names(count).map((name) => ({ name, padding }));
    const stored = encodeJson({ destinations: [], rules: [], [list]: items });
    await documents.put("schema/events", stored, 0);
    const without = list === "rules" ? withoutRule : withoutDestination;
    const rest = without(decodeJson<EventsDocument>(stored), "n0");
    return () => documents.put("schema/events", encodeJson(rest), 1);
  };
}

function tokens(count: number, hash: string, expiresAtMs?: number): Fill {
  return async () => {
    const registry = await TokenRegistry.open(cluster.options);
    await registry.add({ name: "root", roles: ["admin"], hash: "" });
    const add = (name: string) => registry.add({ name, roles: [], hash: hash + name, expiresAtMs });
    await Promise.all(names(count - 1).map(add));
    return () => registry.remove("n0", false);
  };
}

function views(count: number, link: string): Fill {
  return async () => {
    const board = new OperatorBoard(cluster.options);
    const save = (name: string) => board.saveView({ name, link } as never, { replaces: false });
    await Promise.all(names(count).map(save));
    return () => board.deleteView("n0");
  };
}

function causes(count: number, note: string): Fill {
  return async () => {
    const board = new OperatorBoard(cluster.options);
    const until = new Date(cluster.clock.nowMs() + DAY_MS).toISOString();
    const mark = (fingerprint: string) => board.markKnown({ fingerprint, note, until } as never);
    await Promise.all(names(count).map(mark));
    return () => board.unmarkKnown("n0");
  };
}

const FILLS: Readonly<Record<string, Fill>> = {
  "deployments: 256 MiB": async () => {
    // The registry takes a deployment's size from the name of its document.
    const { documents, registry } = cluster;
    const { deployment } = register(registry.view().document, "a");
    await registry.changeReleases((document) => ({ ...document, deployments: [deployment] }));
    const [path = ""] = await documents.list("schema/deployments/");
    const name = `${deployment.id}~large.${205 * KIB * KIB}`;
    const { contents = new Uint8Array() } = (await documents.get(path)) ?? {};
    await documents.put(`schema/deployments/${name}`, contents, 0);
    await documents.put(
      "schema/registry",
      encodeJson({ formatVersion: 2, deployments: [name] }),
      1,
    );
    await registry.refresh();
    return () => registry.deleteDeployment(deployment.id);
  },
  "running releases: 64": async () => {
    const { registry } = cluster;
    await registry.changeReleases((empty) =>
      names(52).reduce((document, name) => {
        const services = [cart({ name })];
        const old = register(document, `${name}-old`, { services });
        return register(old.document, `${name}-new`, { services, release: {} }).document;
      }, empty),
    );
    const decision = { to: "promoted", by: "operator" } as const;
    return () =>
      registry.changeReleases((document) =>
        applyReleaseDecision(document, document.releases?.[0] as never, decision, 2_000),
      );
  },
  "contracts: 16 MiB": async () => {
    const registry = await ContractRegistry.open(cluster.options);
    const contract = { service: "n0", descriptorSet: text(13 * KIB * KIB) } as never;
    await registry.change(() => ({ contracts: [contract], result: undefined }));
    return () => registry.change(() => ({ contracts: [], result: undefined }));
  },
  "rules: 10,000": rules(8_000, {}),
  "rules: 8 MiB": rules(7, { description: text(KIB * KIB) }),
  "budgets with a time zone: 2,000": rules(1_600, {
    flow: { budgets: ["1/1d"], time_zone: "UTC" },
  }),
  "paused queues: 1,000": async () => {
    await Promise.all(names(800).map((name) => cluster.rules.setPaused(name, true)));
    return () => cluster.rules.setPaused("n0", false);
  },
  "subscriptions: 1,000": subscriptions(800, ""),
  "subscriptions: 1 MiB": subscriptions(9, text(100 * KIB)),
  "Kafka clusters: 1 MiB": async () => {
    const registry = await KafkaClusterRegistry.open({ ...cluster.options, configured: [] });
    const properties = { "bootstrap.servers": "kafka:9092", "client.id": text(220 * KIB) };
    await Promise.all(names(4).map((name) => registry.create(name, properties)));
    return () => registry.remove("n0");
  },
  "destinations: 256": events("destinations", 205),
  "event rules: 64": events("rules", 52),
  "destinations and event rules: 4 MiB": events("destinations", 9, text(400 * KIB)),
  "tokens: 1,000": tokens(800, ""),
  "tokens: 1 MiB": tokens(10, text(100 * KIB)),
  "revoked certificates: 512 KiB": async () => {
    const registry = await RevocationRegistry.open(cluster.options);
    for (const name of names(9)) {
      await registry.revoke(name + text(50 * KIB));
      cluster.clock.timeMs += DAY_MS;
    }
    return () => registry.forget(8 * DAY_MS, false);
  },
  "saved views: 500": views(400, ""),
  "saved views: 1 MiB": views(9, text(100 * KIB)),
  "known causes: 500": causes(400, ""),
  "known causes: 1 MiB": causes(9, text(100 * KIB)),
  "scopes with a rotated key: 100,000": async () => {
    cluster.keys.counts.rotated = 80_000;
    return async () => cluster.keys.counts.rotated--;
  },
};

test.each(
  MAXIMUMS.flatMap(([what, max, unit, , wayBack]) =>
    wayBack ? [[what, formatMaximum(max, unit), wayBack]] : [],
  ),
)("%s near %s are reported until one is removed", async (what, max, wayBack) => {
  expect(await notice()).toBeUndefined();

  const removeOne = await FILLS[`${what}: ${max}`]?.();
  expect(await notice()).toMatch(new RegExp(`^${what} at 8\\d % of ${max} \\(stet ${wayBack}\\)$`));

  await removeOne?.();
  expect(await notice()).toBeUndefined();
});

test("only destroyed keys have no way back, and their notice says so", async () => {
  cluster.keys.counts.destroyed = 4_000;

  expect(await notice()).toBe("destroyed keys at 80 % of 5,000 (nothing lowers it)");
  expect(MAXIMUMS.filter((row) => row[4] === undefined)).toHaveLength(1);
});

test("each way back is a command", () => {
  const { program } = createTestProgram({});
  const exists = (words: string) =>
    words.split(" ").reduce<Command | undefined>((command, word) => {
      if (command?.options.some(({ long }) => long === word)) return command;
      return command?.commands.find((each) => each.name() === word);
    }, program) !== undefined;

  expect(MAXIMUMS.flatMap((row) => row[4] ?? []).filter((words) => !exists(words))).toEqual([]);
});

test("one notice names all maximums, and what has expired does not count", async () => {
  await tokens(800, "", cluster.clock.nowMs() + DAY_MS)();
  await causes(400, "")();
  expect(await notice()).toMatch(/^tokens at 80 % .*; known causes at 80 % /);

  cluster.clock.timeMs += DAY_MS;

  expect(await notice()).toBeUndefined();
});

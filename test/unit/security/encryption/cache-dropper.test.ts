// Nodes learn of a destroyed key one after the other, and read from each other meanwhile.
import { expect, test } from "vitest";
import { type ConditionFinding, NOOP_CONDITIONS } from "#base/conditions";
import { DecryptedContentCaches } from "#core/model/index";
import { bytes, local, target } from "#fixtures/partition-commands";
import { withDeploymentConditions } from "#node/health/deployment-conditions";
import type { FinishedAttempt } from "#runtime/invoker/index";
import { ReplyCache } from "#runtime/partition/routing/reply-cache";
import { DecryptedCacheDropper } from "#security/encryption/cache-dropper";

type Parts = ConstructorParameters<typeof DecryptedCacheDropper>;
type Handler = (payload: Uint8Array) => Promise<Uint8Array>;

const newCache = () => new Set<string>();

function cluster(nodeIds: readonly number[]) {
  const handlers = new Map<number, Handler>();
  const nodes = nodeIds.map((nodeId) => {
    const caches = new DecryptedContentCaches();
    const destroyed: { readonly scope: string }[] = [];
    const listeners: (() => void)[] = [];
    const keys = {
      onChange: listeners.push.bind(listeners),
      get destroyedScopes() {
        return destroyed.map(({ scope }) => scope);
      },
    };
    const calls = {
      register: (_: string, handler: Handler) => handlers.set(nodeId, handler),
      call: async (to: { nodeId: number }, payload: Uint8Array) =>
        (await handlers.get(to.nodeId)?.(payload)) ?? Promise.reject(new Error("No answer")),
    };
    const membership = { self: { nodeId }, nodes: () => nodeIds.map((id) => ({ nodeId: id })) };
    const parts = [caches, keys, { calls, membership }] as unknown as Parts;
    const learn = (scope: string) => {
      destroyed.push({ scope });
      for (const listener of listeners) listener();
    };
    return {
      dropper: new DecryptedCacheDropper(...parts),
      learn,
      cache: () => caches.of(keys, newCache),
    };
  });
  return { nodes, handlers };
}

test("a node drops again what it has read from one that learns of a destruction late", () => {
  const [early, late] = cluster([1, 2]).nodes;
  early?.learn("acme");
  early?.cache().add("read from node 2");

  late?.learn("acme");

  expect(early?.cache().size).toBe(0);
});

test("a destruction names the nodes that do not confirm it, and drops nothing twice", async () => {
  const { nodes, handlers } = cluster([1, 2, 3, 4]);
  handlers.delete(3);
  for (const node of nodes.slice(0, 3)) node.learn("acme");
  nodes[1]?.cache().add("read since");

  const pending = await nodes[0]?.dropper.afterDestruction("acme", [4]);

  expect([pending, nodes[1]?.cache().size]).toEqual([[3, 4], 1]);
});

test("conditions stop quoting handlers", () => {
  const details = new Map<string, string | undefined>();
  const report = (code: string, finding?: ConditionFinding) => details.set(code, finding?.detail);
  const caches = new DecryptedContentCaches();
  const observer = withDeploymentConditions({ ...NOOP_CONDITIONS, report }, {}, () => true, caches);
  const cause = { documentedCode: "RT0016", failure: { message: "secret" } };
  const failed = { deploymentId: "dp_1", attempt: 20, isTransient: true, cause };
  observer.onAttemptFinished?.(0, failed as FinishedAttempt);
  expect([...details.values()]).toEqual(["secret", expect.stringContaining("secret")]);

  caches.drop(() => true);

  expect([...details.values()]).toEqual([undefined, undefined]);
  details.clear();
  caches.drop(() => true);
  expect(details.has("DEPLOYMENT_REFUSES")).toBe(false);
});

test("of the results that are kept for other nodes, those of the destroyed scope go", () => {
  const clock = { nowMs: () => 0, monotonicMs: () => 0 };
  const answers = new ReplyCache({ clock, scheduler: { after: () => ({ cancel() {} }) } });
  const result = { kind: "success", value: bytes("secret") } as const;
  const reply = { kind: "result", invocationId: local("a"), result, expiresAtMs: 0 } as const;
  for (const scope of ["acme", "other"])
    answers.keep(scope, { ...reply, target: target({ scope }) });

  answers.forgetDestroyed((scope) => scope === "acme");

  expect([answers.find("acme"), answers.find("other")]).toEqual([undefined, expect.anything()]);
});

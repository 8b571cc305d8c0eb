// Gradual releases in the registry, and the side that a call gets.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import type { DeploymentId, InvocationId } from "#core/model/index";
import { cart, type Registering, register } from "#fixtures/release-registry";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { limitRulesFromMetadata } from "#node/partition-rules";
import { planAttempt } from "#runtime/invoker/execution/attempt-plan";
import type { AttemptInput } from "#runtime/invoker/invoker-contract";
import { deleteDeployments, updateDeployment } from "#runtime/schema/deployment-changes";
import { SchemaSnapshot } from "#runtime/schema/index";
import { objectSettingText } from "#runtime/schema/object-settings";
import { lastReleaseChange } from "#runtime/schema/release";
import {
  adjustRelease,
  applyReleaseDecision,
  type ReleaseDecision,
  requireRelease,
  withRelease,
} from "#runtime/schema/release-changes";
import { EMPTY_RULE_DOCUMENT } from "#runtime/schema/rule-document";
import { EMPTY_SCHEMA_DOCUMENT, type SchemaDocument } from "#runtime/schema/schema-document";
import { modifyService } from "#runtime/schema/service-changes";
import { chooseReleaseSide } from "#runtime/schema/split";

const old = register(EMPTY_SCHEMA_DOCUMENT, "old");
const start = (more: Registering = {}, before = old.document) =>
  register(before, "new", { release: { percent: 5 }, nowMs: 2_000, ...more });
const running = start();

const view = (document: SchemaDocument) =>
  new SchemaSnapshot(document, 1, STANDARD_SCHEMA_DEFAULTS);
const takerOf = (document: SchemaDocument, handler = "add") =>
  view(document).resolveHandler("Cart", handler)?.deploymentId;
const stateOf = (document: SchemaDocument, id = running.id) =>
  lastReleaseChange(requireRelease(document, id)).state;
const refusal = (code: string, text = "") =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });

function end(document: SchemaDocument, to: ReleaseDecision["to"], id = running.id): SchemaDocument {
  return applyReleaseDecision(
    document,
    requireRelease(document, id),
    { to, by: "operator" } as ReleaseDecision,
    5_000,
  );
}

/** The numbers of the keys, or of the invocations, that the new side gets. */
function newOnes(document: SchemaDocument, runningAtMs: number, hasKeys = true): Set<number> {
  const split = assertPresent(view(document).splitOf?.("Cart", "add"), "a release is running");
  const isNew = (number: number) => {
    const target = { scope: undefined, key: hasKeys ? `${number}` : undefined };
    const id = `inv_${hasKeys ? runningAtMs : number}` as InvocationId;
    return chooseReleaseSide(split, id, target, runningAtMs).deploymentId === running.id;
  };
  return new Set(Array.from({ length: 10_000 }, (_, number) => number).filter(isNew));
}

test("without a release, the registry has nothing of one", () => {
  const { document, deployment } = register(old.document, "new");

  expect([view(document).splitOf, "releases" in document, "isHeld" in deployment]).toEqual([
    undefined,
    false,
    false,
  ]);
});

test.for([true, false])("the share is met within one point (keys: %s)", (hasKeys) => {
  for (const percent of [0, 0.5, 5, 50, 100]) {
    const { document } = start({ release: { percent } });
    expect(Math.abs(newOnes(document, 2_000, hasKeys).size / 100 - percent)).toBeLessThan(1);
  }
});

test("a larger share keeps the keys of the new side, and earlier calls keep their side", () => {
  const before = newOnes(running.document, 2_500);

  const raised = adjustRelease(
    running.document,
    { id: running.id, requested: { percent: 25 } },
    3_000,
  );

  expect(newOnes(raised, 1_999).size).toBe(0);
  expect(newOnes(raised, 2_999)).toEqual(before);
  expect(newOnes(raised, 3_000).size).toBeGreaterThan(4 * before.size);
  expect(before.difference(newOnes(raised, 3_000)).size).toBe(0);
});

test("a share takes effect while the clock stands still, as that of a test server can", () => {
  const raised = adjustRelease(
    running.document,
    { id: running.id, requested: { percent: 100 } },
    2_000,
  );

  expect(newOnes(raised, 2_000).size).toBe(10_000);
});

test("only a promotion makes the new deployment the latest", () => {
  const documents = [
    running.document,
    end(running.document, "rolled-back"),
    end(running.document, "promoted"),
  ];

  expect(documents.map((each) => [takerOf(each), view(each).splitOf !== undefined])).toEqual([
    [old.id, true],
    [old.id, false],
    [running.id, false],
  ]);
});

test("a deployment that was rolled back stays out when later ones are removed", () => {
  const third = register(end(running.document, "rolled-back"), "third", { nowMs: 6_000 });

  const document = deleteDeployments(third.document, [third.id], 7_000);

  expect([third.deployment.services[0]?.revision, takerOf(document)]).toEqual([3, old.id]);
});

test("an end can be repeated, and not be turned into the other one", () => {
  const ended = end(running.document, "rolled-back");

  expect(end(ended, "rolled-back")).toBe(ended);
  expect(() => end(ended, "promoted")).toThrow(refusal("RELEASE_ENDED", "was rolled back"));
  expect(() => end(ended, 10)).toThrow(refusal("RELEASE_ENDED"));
});

test("a repeated registration changes nothing, and says so if it would seem to", () => {
  const ended = end(running.document, "rolled-back");

  expect(start({}, running.document).outcome).toBe("unchanged");
  expect(() => register(running.document, "new")).toThrow(refusal("RELEASE_RUNNING"));
  expect(() => start({}, ended)).toThrow(refusal("RELEASE_ENDED", "with force"));
  expect(stateOf(start({ isForced: true, nowMs: 6_000 }, ended).document)).toBe("running");
  expect(takerOf(register(ended, "new", { isForced: true }).document)).toBe(running.id);
});

test("a registration without a share ends the release of its services, and no other", () => {
  const hotfix = register(running.document, "hotfix", { nowMs: 3_000 });
  const other = register(running.document, "other", { services: [cart({ name: "Other" })] });

  expect([stateOf(hotfix.document), takerOf(hotfix.document)]).toEqual(["superseded", hotfix.id]);
  expect(stateOf(other.document)).toBe("running");
});

test("a running release keeps its sides, and has its services to itself", () => {
  const { document, id } = running;

  for (const side of [id, old.id])
    expect(() => deleteDeployments(document, [side], 3_000)).toThrow(
      refusal("RELEASE_RUNNING", id),
    );
  expect(() => register(document, "third", { release: {} })).toThrow(refusal("RELEASE_RUNNING"));
  expect(() => register(old.document, "old", { release: {}, isForced: true })).toThrow(
    refusal("RELEASE_INCOMPATIBLE", "an address of its own"),
  );
});

test("the first deployment of its services is promoted at once", () => {
  const { document, id } = start({}, EMPTY_SCHEMA_DOCUMENT);

  expect([stateOf(document, id), takerOf(document)]).toEqual(["promoted", id]);
});

test.for([
  [["add"], "lacks Cart/get"],
  [["add", "get", "clear"], "Cart/clear is new, and can change the state"],
] as const)("handlers %j need breaking, which force does not imply", ([handlers, text]) => {
  const services = [cart({ handlers })];

  expect(() => start({ services, isForced: true })).toThrow(refusal("RELEASE_INCOMPATIBLE", text));
  const { document } = start({ services, isBreakingAllowed: true });
  expect(requireRelease(document, running.id).notes).toEqual([
    expect.stringContaining(text),
    expect.stringMatching(/^Cart: the key decides/),
  ]);
});

test.for([
  [cart(), [expect.stringMatching(/^Cart: the key decides .* call each other$/)]],
  [cart({ type: "service" }), []],
  [
    cart({ type: "service", metadata: { "stet.batch": "max-wait=1s" } }),
    [expect.stringMatching(/^Cart\/add, Cart\/get: a group combines/)],
  ],
] as const)("the registration says where the sides call each other: %#", ([service, notes]) => {
  const old = register(EMPTY_SCHEMA_DOCUMENT, "old", { services: [service] });

  const { document, id } = start({ services: [service] }, old.document);

  expect(requireRelease(document, id).notes).toEqual(notes);
});

test("the registration names a group that an operator has set", () => {
  const services = [cart({ type: "service" })];
  const { document: before } = register(EMPTY_SCHEMA_DOCUMENT, "old", { services });

  const patched = modifyService(before, "Cart", { debounce: "quiet=1s" });
  const { document, id } = start({ services }, patched);

  expect(requireRelease(document, id).notes).toContainEqual(expect.stringMatching(/a group comb/));
});

test("a release that drops the confinement of a service needs breaking", () => {
  const confined = cart({ metadata: { "stet.scope": "confined" } });
  const { document } = register(EMPTY_SCHEMA_DOCUMENT, "old", { services: [confined] });

  expect(() => start({}, document)).toThrow(refusal("RELEASE_INCOMPATIBLE", "no longer confined"));
});

test("a service cannot change its type in a release", () => {
  const services = [cart({ type: "service" })];

  expect(() => start({ services, isBreakingAllowed: true })).toThrow(
    refusal("RELEASE_INCOMPATIBLE", "its type"),
  );
});

test("a handler of one side has all its calls there, and accepted ones outlast a rollback", () => {
  const services = [cart({ handlers: ["add", "getTotal"] })];
  const { document, id } = start({ services, isBreakingAllowed: true });
  const ended = end(document, "rolled-back");

  expect(
    ["get", "getTotal"].map((name) => [
      takerOf(document, name),
      view(document).splitOf?.("Cart", name),
    ]),
  ).toEqual([
    [old.id, undefined],
    [id, undefined],
  ]);
  expect(takerOf(ended, "getTotal")).toBeUndefined();
  expect(view(ended).forAcceptedCalls.resolveHandler("Cart", "getTotal")?.deploymentId).toBe(id);
});

test("a new handler is under the access, scope rule and limits that hold for its service", () => {
  const scoped = [cart({ metadata: { "stet.scope": "required" } })];
  const first = register(EMPTY_SCHEMA_DOCUMENT, "old", { services: scoped }).document;
  const before = modifyService(first, "Cart", { public: false, concurrency: "3" });

  const { document } = start({ services: [cart({ handlers: ["add", "get", "getAll"] })] }, before);

  expect(view(document).resolveHandler("Cart", "getAll")).toMatchObject({
    deploymentId: running.id,
    options: { public: false },
    scopeRule: { isRequired: true },
    flow: { limit: expect.arrayContaining([["Cart"]]) },
  });
});

test.each([
  ["required", "confined"],
  ["confined", "inherit"],
  ["confined", undefined],
])("from %s to %s, all attempts have the scope rule of their own side", (before, after) => {
  const cartWith = (rule: string | undefined, handlers: string[]) => [
    cart({ handlers, metadata: rule ? { "stet.scope": rule } : {} }),
  ];
  const first = register(EMPTY_SCHEMA_DOCUMENT, "old", { services: cartWith(before, ["get"]) });
  const services = cartWith(after, ["get", "getAll"]);
  const { document, id } = start({ services, isBreakingAllowed: true }, first.document);
  const ruleOf = (handler: string, pinnedDeploymentId?: DeploymentId) => {
    const input = { target: { service: "Cart", handler }, pinnedDeploymentId } as AttemptInput;
    const planned = planAttempt(input, view(document), 7);
    return planned.ok ? planned.plan.scopeRule?.isConfined : planned.cause;
  };

  const ofNew = after && after === "confined";
  expect([
    ruleOf("get", first.id),
    ruleOf("get", id),
    ruleOf("getAll"),
    ruleOf("getAll", id),
  ]).toEqual([before === "confined", ofNew, ofNew, ofNew]);
});

test("a new handler has its own limit, and stays private if its deployment says so", () => {
  const metadata = { "stet.concurrency": "1" };
  const added = { name: "getAll", type: "shared", options: {}, metadata } as const;
  const service = {
    ...cart({ options: { public: false } }),
    handlers: [...cart().handlers, added],
  };

  const schema = view(start({ services: [service] }).document);

  expect(schema.resolveHandler("Cart", "getAll")?.options.public).toBe(false);
  expect(limitRulesFromMetadata(EMPTY_RULE_DOCUMENT, schema)).toMatchObject([
    { pattern: "Cart/getAll", concurrency: 1 },
  ]);
});

test("the old side cannot be replaced by other services, which would end the share", () => {
  const other = { services: [cart({ name: "Other" })], isForced: true };

  expect(() => register(running.document, "old", other)).toThrow(refusal("RELEASE_RUNNING"));
  expect(stateOf(register(running.document, "old", { isForced: true }).document)).toBe(
    "superseded",
  );
});

test("an update of another deployment cannot take the place of the old side", () => {
  const addCart = (before: SchemaDocument) => {
    const { document, deployment } = register(before, "other", {
      services: [cart({ name: "Other" })],
      nowMs: 3_000,
    });
    const services = [cart({ name: "Other" }), cart()];
    const discovered = { ...deployment, sdkVersion: undefined, services };
    return updateDeployment(document, { ...deployment, discovered, isOverwriting: true }).document;
  };
  const second = register(old.document, "second", { nowMs: 1_500 });

  expect(() => takerOf(addCart(running.document))).toThrow(refusal("RELEASE_RUNNING", running.id));
  // An added service has revision 1, so it takes no calls from a later revision.
  expect(takerOf(addCart(start({}, second.document).document))).toBe(second.id);
});

test("a new expiry begins with the promotion, and that of an operator outlasts it", () => {
  const services = [cart({ metadata: { "stet.expires-after": "1d" } })];
  const expiryOf = (document: SchemaDocument) =>
    objectSettingText(
      assertPresent(view(document).latestRevision("Cart"), "it is there").service,
      "expires_after",
    );
  const { document } = start({ services });
  const set = modifyService(old.document, "Cart", { expires_after: "never" });

  expect([expiryOf(document), expiryOf(end(document, "promoted"))]).toEqual([undefined, "1d"]);
  expect(expiryOf(end(start({ services }, set).document, "promoted"))).toBe("never");
});

test("a setting of an operator holds on both sides", () => {
  const document = modifyService(running.document, "Cart", { abortTimeoutMs: 7_000 });
  const timeoutOf = (id: DeploymentId) =>
    view(document).resolvePinnedHandler(id, "Cart", "add")?.options.abortTimeoutMs;

  expect([old.id, running.id].map(timeoutOf)).toEqual([7_000, 7_000]);
});

test("a share of an operator ends the steps, and the history has a bound that allows an end", () => {
  let { document } = start({ release: {} });
  const set = (percent: number) =>
    adjustRelease(document, { id: running.id, requested: { percent } }, 3_000);

  for (let count = 1; count < 100; count++) document = set(10 + (count % 2));

  expect(requireRelease(document, running.id).policy.steps).toEqual([]);
  expect(() => set(50)).toThrow(refusal("REGISTRY_FULL"));
  expect(stateOf(end(document, "rolled-back"))).toBe("rolled-back");
});

test("ended releases are forgotten only when they have been announced", () => {
  let { document } = old;
  for (let count = 0; count < 40; count++) {
    const started = register(document, `v${count}`, { release: {}, nowMs: 10_000 + count });
    document = end(started.document, "rolled-back", started.id);
  }
  expect(document.releases).toHaveLength(40);

  for (const release of document.releases ?? [])
    document = withRelease(document, { ...release, announcedCount: 2 });

  expect([document.releases?.length, takerOf(document)]).toEqual([32, old.id]);
});

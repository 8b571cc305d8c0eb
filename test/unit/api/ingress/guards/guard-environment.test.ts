import { expect, test, vi } from "vitest";
import { guardEnvironment } from "#api/ingress/guards/guard-environment";
import { endUserOf } from "#security/auth/end-user";
import type { Identity } from "#security/auth/identity";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { stub } from "../../../stub.ts";
import {
  clientOf,
  HIDDEN,
  handlers,
  ID,
  PRIVATE,
  requestOf,
  SIGNED,
  successWith,
} from "./support.ts";

const LINKS = { search: async () => ({ isLinked: true }) };
const WITHIN = { services: ["Priv"] };

test.each([
  ["caller", undefined, LINKS, SIGNED],
  ["reader", undefined, undefined, HIDDEN],
  ["caller", WITHIN, undefined, HIDDEN],
  ["operator", WITHIN, LINKS, HIDDEN],
  ["admin", WITHIN, LINKS, HIDDEN],
  ["caller", WITHIN, LINKS, "only through that link"],
  ["admin", { services: ["Echo"] }, LINKS, "outside the limits"],
  ["end-user", undefined, undefined, "only their own calls"],
])("the role %s with the limits %j gets its guards (%#)", async (role, limits, links, text) => {
  const partitions = clientOf({ kind: "result", result: successWith(SIGNED) }, { target: PRIVATE });
  const identity = stub<Identity>({ roles: [role], limits });

  const guarded = guardEnvironment(
    stub({ handlers, links, partitions }),
    { identity, operation: INGRESS_OPERATIONS.call },
    vi.fn(),
  );

  const answered = guarded.partitions.request(ID, requestOf("append-signal", { signal: 17 }));
  if (text.startsWith("stet_")) expect(await answered).toMatchObject({ result: successWith(text) });
  else await expect(answered).rejects.toThrow(text);
  expect(guarded.limits).toBe(limits);
  expect(guarded.partitions.localBuckets("Echo")).toEqual(Uint8Array.of(1));
});

test.each([
  ["caller", undefined, undefined],
  ["caller", WITHIN, true],
  ["end-user", undefined, true],
])("waits of the role %s with the limits %j are restricted: %s", async (role, limits, expected) => {
  const identity = stub<Identity>({ roles: [role], limits });
  const idempotencyKey = endUserOf(identity, INGRESS_OPERATIONS.call)?.keyPrefix;
  const partitions = clientOf({ kind: "done" }, { target: PRIVATE, idempotencyKey });
  const guarded = guardEnvironment(
    stub({ handlers, partitions }),
    { identity, operation: INGRESS_OPERATIONS.call },
    vi.fn(),
  );

  await guarded.partitions.request(ID, requestOf("attach-invocation"));
  const call = { mode: "call", request: { target: PRIVATE } };
  await guarded.partitions.request(ID, requestOf("append-invocation", call));

  const sent = vi.mocked(partitions.request).mock.calls.map(([, request]) => request);
  expect(sent.map((it) => Reflect.get(it, "isRestricted"))).toEqual([expected, expected]);
});

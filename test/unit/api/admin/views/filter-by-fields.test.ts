import { expect, test } from "vitest";
import type { AllAdminServices } from "#api/admin/admin-services";
import { restrictAdminServices } from "#api/admin/limit-services";
import { formatFilterForAudit } from "#api/admin/route-audit-details";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { IndexQuery } from "#core/filter-words/index";
import type { Identity } from "#security/auth/identity";

const terms = [{ field: "about", name: "team", values: ["7"], isNot: false }] as const;
const schema = {
  serviceNames: () => ["Mail"],
  handlerNames: () => ["remind"],
  latestRevision: () => ({ service: { handlers: [], options: { about: "team" } } }),
};

async function ask(candidates: object, role = "admin", signal = new AbortController().signal) {
  const whole = { ids: [], next_page: null, indexing: null };
  const services = {
    registry: { view: () => schema },
    inspection: { partitionOf: () => 0, inspect: () => Promise.reject(new Error("no leader")) },
    introspection: {
      ask: async ({ kind }: IndexQuery) =>
        encodeJson(kind === "ids" ? { ...whole, ...candidates } : whole),
    },
  } as unknown as AllAdminServices;
  const identity = { roles: [role] } as unknown as Identity;
  const { introspection } = restrictAdminServices(services, identity);
  const answer = await introspection?.ask({ kind: "groups", terms }, { signal });
  return answer && decodeJson(answer);
}

test("a filter by a field is refused rather than answered in part", async () => {
  await expect(ask({ next_page: "1.1" })).rejects.toThrow("reads at most 50000 inputs");
  await expect(ask({ ids: ["inv_1"] })).rejects.toThrow("no leader");
  await expect(ask({ ids: ["inv_1"] }, "admin", AbortSignal.abort())).rejects.toThrow("aborted");
});

test("the answer says that its candidates came from an incomplete index", async () => {
  const incomplete = { indexing: { part: 0.5 }, behind_since: "2027-01-01T00:00:00Z" };

  expect(await ask(incomplete)).toMatchObject(incomplete);
});

test("a role without payloads cannot compare fields, and the audit log has no values", async () => {
  await expect(ask({}, "deployer")).rejects.toMatchObject({ code: "ROLE_INSUFFICIENT" });
  expect(formatFilterForAudit("-about:team=7,8")).toBe("-about:team=?");
});

import { expect, test, vi } from "vitest";
import type { AllAdminServices } from "#api/admin/admin-services";
import { handleWithAudit } from "#api/admin/record-request";
import type { Route, RouteRequest } from "#api/admin/route";
import type { OperationAccess } from "#base/operation";
import { NO_AUDIT } from "#security/audit/no-audit";

const connection = { port: "admin", localPort: 9_070, remoteAddress: "10.0.0.1" } as const;

/** Whether the queries of a route see payloads. */
async function seesAll(
  role: "admin" | "reader",
  isOn: boolean,
  access: OperationAccess,
): Promise<boolean> {
  const query = vi.fn();
  const audit = { ...NO_AUDIT, isOn };
  const services = { audit, introspection: { query } } as unknown as AllAdminServices;
  const route = {
    operation: { port: "admin", name: "list", access, subject: "state", text: "List" },
    handle: async (_request: unknown, { introspection }: AllAdminServices) => {
      await introspection?.query("SELECT 1", "json", {});
      return { status: 200 };
    },
  } as unknown as Route;
  const identity = { name: "ada", proof: "token", roles: [role] } as const;
  const admitted = { route, identity, credentials: { headers: {}, connection } };
  await handleWithAudit(services, admitted, {} as RouteRequest<unknown, unknown>);
  return query.mock.lastCall?.[2].view.seesPayloads;
}

test.each(["read", "change"] as const)(
  "a %s sees what its role may, whether the audit log is on or off",
  async (access) => {
    for (const isOn of [true, false]) {
      expect(await seesAll("reader", isOn, access)).toBe(false);
      expect(await seesAll("admin", isOn, access)).toBe(true);
    }
  },
);

import { expect, test } from "vitest";
import { INGRESS_OPERATIONS, STREAM_OPERATIONS } from "#security/permissions/ingress-operations";
import { mayUseOperation, seesPayloads } from "#security/permissions/roles";

test("an end user has only the listed operations, and sees no payloads of others", () => {
  const all = [...Object.values(INGRESS_OPERATIONS), ...Object.values(STREAM_OPERATIONS)];

  const allowed = all.filter((each) => mayUseOperation(["end-user"], each)).map(({ name }) => name);

  expect(allowed.sort().join(" ")).toBe(
    "attach call cancel find_objects health output read_budgets read_stream status",
  );
  expect(seesPayloads(["end-user"])).toBe(false);
});

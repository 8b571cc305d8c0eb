import { expect, test } from "vitest";
import { invocationOperationOutcome } from "#api/admin/invocation-operation";
import { stub } from "../../stub.ts";

test.each([
  [{ keepsKey: true }, true],
  [{ keepsKey: false }, false],
  [{}, false],
])("an unsupported restart with %j explains reruns under a key: %s", (fields, explains) => {
  const outcome = invocationOperationOutcome(
    stub({ kind: "restart-invocation", invocationId: "inv_1", ...fields }),
    stub({ kind: "refused", reason: { kind: "unsupported-restart" } }),
  );

  expect(outcome).toMatchObject({ kind: "failed", code: "RESTART_NOT_SUPPORTED" });
  expect(JSON.stringify(outcome).includes("under its key")).toBe(explains);
});

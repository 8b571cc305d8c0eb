import { expect, test, vi } from "vitest";
import { answerHeartbeat } from "#api/ingress/streams/heartbeat";
import { stub } from "../../../stub.ts";
import { ID } from "../guards/support.ts";

const token = "t".repeat(32);

function beat(found: string, change = {}, method = "POST") {
  const given = { "stet-heartbeat": token, "x-restate-invocation-id": ID, ...change };
  const [deliver, reportRefusal] = [vi.fn(async () => [found]), vi.fn()];
  const answer = answerHeartbeat(
    stub({ method, headers: Object.entries(given).flat() }),
    stub({ attempts: { deliver }, authorizer: { reportRefusal } }),
  );
  return { answer, deliver, reportRefusal };
}

test.each([
  [{}, 1],
  [{ "stet-attempt": "12" }, 12],
])("a heartbeat with %j gets the state of attempt %i", async (headers, attempt) => {
  const { answer, deliver } = beat("cancelled", headers);

  expect(await answer).toMatchObject({ status: 204, headers: ["stet-attempt-state", "cancelled"] });
  expect(deliver).toHaveBeenCalledWith([{ invocationId: ID, token, attempt }]);
});

test.each([
  ["UNAUTHENTICATED", "unknown", {}, "POST"],
  ["UNAUTHENTICATED", "running", { "stet-heartbeat": "short" }, "POST"],
  ["PARTITION_UNAVAILABLE", "unreachable", {}, "POST"],
  ["INVALID_ARGUMENT", "running", { "stet-attempt": "0" }, "POST"],
  ["INVALID_ARGUMENT", "running", { "x-restate-invocation-id": "7" }, "POST"],
  ["METHOD_NOT_ALLOWED", "running", {}, "GET"],
])("a heartbeat gets %s if its attempt is %s, with %j", async (code, found, headers, method) => {
  const { answer, reportRefusal } = beat(found, headers, method);

  await expect(answer).rejects.toMatchObject({ code });
  expect(reportRefusal).toHaveBeenCalledTimes(code === "UNAUTHENTICATED" ? 1 : 0);
});

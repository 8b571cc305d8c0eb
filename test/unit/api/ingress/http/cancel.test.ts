import { expect, test } from "vitest";
import { answerCancel } from "#api/ingress/http/cancel";
import type { IngressRequest } from "#api/ingress/http/ingress-request";
import { stub } from "../../../stub.ts";
import { clientOf, handlers, ID, PRIVATE, PUBLIC } from "../guards/support.ts";

test.each([
  ["a running call", 202, 1, PUBLIC, undefined, "accepted"],
  ["a call that has had one", 202, 0, PUBLIC, 5, "accepted"],
  ["a call that has just gone", "INVOCATION_NOT_FOUND", 1, PUBLIC, undefined, "not-found"],
  ["an unknown call", "INVOCATION_NOT_FOUND", 0, undefined, undefined, "accepted"],
  ["a private handler", "SERVICE_NOT_PUBLIC", 0, PRIVATE, undefined, "accepted"],
])("the cancellation of %s gives %s", async (_, outcome, count, target, cancelledAtMs, kind) => {
  const partitions = clientOf({ kind }, target && { target });
  const links = { inspect: async () => ({ cancelledAtMs }) };
  const request = stub<IngressRequest>({});

  const answer = answerCancel(ID, request, stub({ handlers, partitions, links }));

  expect(
    await answer.then(
      (it) => it.status,
      (it) => it.code,
    ),
  ).toBe(outcome);
  expect(partitions.request).toHaveBeenCalledTimes(count);
  expect(request.auditDetails).toEqual({ invocation: ID });
});

import { expect, test, vi } from "vitest";
import { resendAllDeadLetters } from "#console/model/resend-all";
import type { ResendDeadLettersReply } from "#core/api-types/events";

test("all dead letters are sent again, also if a node of an earlier release answers", async () => {
  // Such a node does not count what it has dropped. A load balancer may choose it in an upgrade.
  const page = { refused: [], before: "2026-01-01T00:00:00.000Z" };
  const request = vi.fn<() => Promise<ResendDeadLettersReply>>();
  request.mockResolvedValueOnce({ ...page, resent: 1_000, has_more: true });
  request.mockResolvedValueOnce({ ...page, resent: 3, has_more: false });

  await resendAllDeadLetters(request);

  expect(request).toHaveBeenCalledTimes(2);
});

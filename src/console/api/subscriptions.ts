/** Requests for subscriptions. */
import type { SubscriptionList, SubscriptionStatus } from "#core/api-types/subscriptions";
import { request } from "./client.ts";

const PATH = ["stet", "subscriptions"] as const;

export async function listSubscriptions(
  signal: AbortSignal,
): Promise<readonly SubscriptionStatus[]> {
  return (await request<SubscriptionList>(PATH, { signal })).subscriptions;
}

export function pauseOrResumeSubscription(id: string, verb: "pause" | "resume"): Promise<unknown> {
  return request([...PATH, id, verb], { method: "POST" });
}

/** What the tests with a broker ask of the admin API. */
import type { SubscriptionStatus } from "#core/api-types/subscriptions";

/** Resolves with the answer; rejects with the message of a refusal. */
export async function askAdmin<Answer = unknown>(
  admin: string,
  line: string,
  body?: object,
): Promise<Answer> {
  const [method = "", path = ""] = line.split(" ");
  const response = await fetch(`${admin}${path}`, {
    method,
    ...(body && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${line}: ${response.status} ${text}`);
  return JSON.parse(text || "null");
}

export function statusOf(admin: string, id: string): Promise<SubscriptionStatus> {
  return askAdmin(admin, `GET /stet/subscriptions/${id}`);
}

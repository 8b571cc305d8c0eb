/** Sets the rules of a development or test node. */
import { urlPath } from "#base/url-path";
import type { RuleChange } from "#core/api-types/registry";
import { RULES_KIND, rewordForFile } from "#platform/config/declaration-file";
import { authorizationOf } from "./admin-request.ts";

export type RuleSetResult =
  | { readonly changes: readonly RuleChange[]; readonly warnings?: readonly string[] }
  | { readonly status: number; readonly reason: string };

/**
 * Replaces the rules of a set, and for all other patterns those that services declare, in one
 * write. The node records which rules these are, so it deletes those that are gone since the last
 * call, and leaves all others alone. The rules are in force when this resolves with changes.
 *
 * @param admin URL of the admin API
 */
export async function replaceRuleSet(
  admin: string,
  set: string,
  rules: readonly unknown[],
  signal: AbortSignal | null = null,
  token?: string,
): Promise<RuleSetResult> {
  const url = new URL(urlPath`/stet/rule-sets/${set}`, admin);
  url.search = "replace=true&with_declared=true";
  const headers = { "content-type": "application/json", ...authorizationOf(token) };
  const body = JSON.stringify({ rules });
  const response = await fetch(url, { method: "PUT", headers, body, signal });
  const text = await response.text();
  if (response.ok) return JSON.parse(text);
  const { message = text } = text.startsWith("{") ? JSON.parse(text) : {};
  return { status: response.status, reason: rewordForFile(message, RULES_KIND, rules) };
}

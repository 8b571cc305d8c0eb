/** What several routes tell the audit log. */

import { HIDDEN } from "#base/secret";
import { parseFilter, printWord, type Term } from "#core/filter-words/index";
import { readDeploymentAddress, readFunctionArn } from "#runtime/schema/index";
import { type AuditFacts, withoutCredentials } from "#security/audit/facts";
import type { ConnectionFields } from "./deployment-request.ts";

/** Where the node sends requests, and with them journals; of headers only the names. */
export function connectionFacts(fields: ConnectionFields): AuditFacts {
  const { uri, arn } = fields;
  // Read as for the request itself, so that no spelling leads elsewhere than the entry says.
  const read = typeof uri === "string" ? readDeploymentAddress(uri) : readFunctionArn(arn ?? "");
  return {
    to: read.ok ? placeOf(read.address.uri) : undefined,
    assume_role_arn: fields.assume_role_arn?.trim() ? HIDDEN : undefined,
    headers: fields.additional_headers?.map(([name]) => name),
  };
}

/** The stored address of a deployment without its query, which may hold a key. */
export function placeOf(uri: string | undefined): string | undefined {
  return uri?.split("?", 1)[0];
}

/** Where the node sends events and changes, and its credentials; of the rest only the names. */
export function kafkaFacts(properties: Readonly<Record<string, string>>): AuditFacts {
  const brokers = ["bootstrap.servers", "metadata.broker.list"].flatMap(
    (name) => properties[name]?.split(",") ?? [],
  );
  return {
    to: brokers.map((broker) => broker.slice(broker.lastIndexOf("@") + 1).trim()),
    token_endpoint: withoutCredentials(properties["sasl.oauthbearer.token.endpoint.url"]),
    properties: Object.keys(properties),
  };
}

/** Fields whose values are names, which Stet stores unencrypted anyway. */
const NAMING = new Set(["service", "handler", "key", "scope", "id", "step", "deployment", "by"]);

/** Filter words, with `?` for what they look for in payloads and errors. */
export function printFilter(show: string | undefined): string | undefined {
  const parsed = parseFilter(show ?? "");
  if (!parsed.ok) return undefined;
  return parsed.terms.map((term) => `${term.isNot ? "-" : ""}${printTerm(term)}`).join(" ");
}

function printTerm(term: Term): string {
  if ("moment" in term) {
    const { moment } = term;
    const when = "time" in moment ? moment.time : `${moment.agoMs / 1_000}s`;
    return `${term.isOfEnd ? "ended-" : ""}${term.field}:${when}`;
  }
  if ("limit" in term) {
    const unit = term.field === "took" ? "ms" : "";
    return `${term.field}:${term.comparison === "below" ? "<" : ">="}${term.limit}${unit}`;
  }
  if (term.field === "state") return term.values.join();
  if (term.field === "waits") return printWord(term.field, term.values);
  if (!NAMING.has(term.field)) return `${term.field}:?`;
  return `${term.field}:${term.values.map(({ parts }) => parts.join("*")).join()}`;
}

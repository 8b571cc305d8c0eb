/** Audit log details that several routes share. */

import { SECRET_MASK } from "#base/secret";
import { type FilterTerm, parseFilter, printFilterWord } from "#core/filter-words/index";
import { checkDeploymentAddress, checkFunctionArn } from "#runtime/schema/index";
import { type AuditFields, urlOriginOf } from "#security/audit/audit-fields";
import type { DeploymentConnectionFields } from "./deployment-request.ts";

/**
 * Returns the audit details of a deployment's connection: the address that will receive requests
 * and journals, and only the names of the headers.
 */
export function connectionAuditDetails(fields: DeploymentConnectionFields): AuditFields {
  const { uri, arn } = fields;
  // Parse the address as the route does, so that the audit entry names the real destination however
  // the client spelled it.
  const read = typeof uri === "string" ? checkDeploymentAddress(uri) : checkFunctionArn(arn ?? "");
  return {
    to: read.ok ? addressWithoutQuery(read.address.uri) : undefined,
    assume_role_arn: fields.assume_role_arn?.trim() ? SECRET_MASK : undefined,
    gcp_id_token: fields.auth ? true : undefined,
    gcp_audience: fields.auth?.GoogleIdToken.audience ?? undefined,
    gcp_service_account: fields.auth?.GoogleIdToken.impersonate_service_account ?? undefined,
    headers: fields.additional_headers?.map(([name]) => name),
  };
}

/** Returns a deployment's stored address without its query string, which may contain a key. */
export function addressWithoutQuery(uri: string | undefined): string | undefined {
  return uri?.split("?", 1)[0];
}

/**
 * Returns the audit details of a Kafka configuration: the brokers that receive events and changes,
 * the token endpoint that receives credentials, and only the names of the properties.
 */
export function kafkaAuditDetails(properties: Readonly<Record<string, string>>): AuditFields {
  const brokers = ["bootstrap.servers", "metadata.broker.list"].flatMap(
    (name) => properties[name]?.split(",") ?? [],
  );
  return {
    to: brokers.map((broker) => broker.slice(broker.lastIndexOf("@") + 1).trim()),
    token_endpoint: urlOriginOf(properties["sasl.oauthbearer.token.endpoint.url"]),
    properties: Object.keys(properties),
  };
}

/**
 * Filter fields whose values are safe to log, because they are names that Stet stores unencrypted
 * anyway.
 */
const NAMING = new Set(["service", "handler", "key", "scope", "id", "step", "deployment", "by"]);

/**
 * Formats a filter for the audit log. Values that are searched for in payloads and errors are
 * replaced by `?`.
 */
export function formatFilterForAudit(show: string | undefined): string | undefined {
  const parsed = parseFilter(show ?? "");
  if (!parsed.ok) return undefined;
  return parsed.terms.map((term) => `${term.isNot ? "-" : ""}${printTerm(term)}`).join(" ");
}

function printTerm(term: FilterTerm): string {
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
  if (term.field === "waits") return printFilterWord(term.field, term.values);
  if (term.field === "about") return printFilterWord(term.field, [`${term.name}=?`]);
  if (!NAMING.has(term.field)) return `${term.field}:?`;
  return `${term.field}:${term.values.map(({ parts }) => parts.join("*")).join()}`;
}

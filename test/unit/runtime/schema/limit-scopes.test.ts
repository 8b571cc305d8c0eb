import { expect, test } from "vitest";
import { isLevelOfScope } from "#core/model/flow/limit-scopes";
import type { StoredService } from "#runtime/schema/index";
import { findLimitScopes } from "#runtime/schema/limit-scopes";

type Metadata = Readonly<Record<string, string>>;

const limit = (text: string): Metadata => ({ "stet.limit": text });
const rules = (...list: object[]): Metadata => ({ "stet.rules": JSON.stringify(list) });
const SCOPED = rules({ pattern: "model/*", scoped: true, concurrency: 1 });
const UNSCOPED = rules({ pattern: "model/*", concurrency: 1 });

function serviceWith(metadata: Metadata): StoredService {
  const handlers = [{ name: "ask", type: "shared", options: {} }];
  return { name: "Model", metadata, options: {}, handlers } as unknown as StoredService;
}

test.each<[string, string, boolean, Metadata[]]>([
  ["acme", "model/acme", true, [limit("model/{scope}")]],
  ["acme", "model/acme", true, [limit("model/{scope}/{key}"), limit("model"), limit("mail/{key}")]],
  ["acme", "model/acme", true, [SCOPED, limit("{scope}/{key}")]],
  ["acme", "model/acme", true, [UNSCOPED, limit("model/{scope}")]],
  ["acme", "model/acme", false, []],
  ["acme", "model/acme", false, [UNSCOPED]],
  ["acme", "model/acme", false, [UNSCOPED, SCOPED]],
  ["acme", "model/acme", false, [SCOPED, limit("model/{$.user}")]],
  ["acme", "model/acme", false, [SCOPED, limit("m{$.name}/{key}")]],
  ["acme", "model/acme", false, [limit("model/{scope}"), limit("model/large")]],
  ["acme", "model/acme", false, [limit("model/{scope}e")]],
  ["acme", "model/acme", false, [{ "stet.rules": "[" }]],
  ["acme", "model/beta", false, [SCOPED]],
  ["_", "model/_", false, [limit("model/{scope}")]],
  ["acme", "acme", true, [SCOPED, limit("{scope}")]],
  ["acme", "acme", false, [limit("{$.provider}")]],
  ["model", "model", false, [SCOPED]],
  ["model", "model", false, [UNSCOPED]],
])("the scope %s owns %s: %s, with %j", (scope, level, isOwn, metadata) => {
  expect(isLevelOfScope(findLimitScopes(metadata.map(serviceWith)), level, scope)).toBe(isOwn);
});

// Which changes of metadata miss unfinished calls, and what Stet says if it cannot count them.
import { expect, test } from "vitest";
import { withCallsOnOldLimits } from "#api/admin/missed-calls";
import { formatMetadataReports } from "#core/api-types/registry";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import {
  findFlowControlChanges,
  SchemaSnapshot,
  type StoredDeployment,
} from "#runtime/schema/index";

type Texts = Readonly<Record<string, string>>;

function schemaOf(texts: Texts): SchemaSnapshot {
  const metadata = Object.fromEntries(
    Object.entries(texts).map(([name, text]) => [`stet.${name}`, text]),
  );
  const handlers = [{ name: "ask", type: "shared", options: {}, metadata }];
  const services = [{ name: "Model", type: "service", revision: 1, options: {}, handlers }];
  const deployments = [{ id: "dp_1", metadata: {}, services } as unknown as StoredDeployment];
  return new SchemaSnapshot({ deployments, removed: [] }, 1, STANDARD_SCHEMA_DEFAULTS);
}

test.each<[Texts, Texts, string | undefined]>([
  [{}, { limit: "openai" }, undefined],
  [{}, { rate: "1/1s" }, undefined],
  [{ rate: "1/1s" }, { concurrency: "2" }, undefined],
  [{ cost: "tokens=1, images=1" }, { cost: "images=1,tokens=1", used: "tokens=2" }, undefined],
  [{}, { limit: "openai/{scope}" }, "stet.limit"],
  [{ rate: "1/1s" }, { limit: "openai" }, undefined],
  [{ limit: "openai" }, { rate: "1/1s" }, "stet.limit"],
  [{ limit: "openai/{$.a}" }, { limit: "openai/{$.b}" }, "stet.limit"],
  [{ limit: "openai" }, {}, "stet.limit"],
  [{}, { cost: "tokens={$.max}" }, "stet.cost"],
  [{ priority: "1" }, {}, "stet.priority"],
])("a change from %j to %j leaves calls with their %s", (before, after, kept) => {
  const changes = findFlowControlChanges(schemaOf(before), schemaOf(after));

  expect(changes.flatMap(({ metadata }) => metadata)).toEqual(kept === undefined ? [] : [kept]);
});

test.each([
  ["has no SQL", undefined],
  ["gets no answer", { query: () => Promise.reject(new Error("A partition has no leader")) }],
])("a node that %s says that it could not count", async (_, introspection) => {
  const services = { introspection, clock: { nowMs: () => 0 } } as never;
  const change = { before: schemaOf({}), after: schemaOf({ priority: "1" }) };

  const bodies = await withCallsOnOldLimits(services, [{ name: "Model" }], change);

  expect(bodies).toEqual([
    { name: "Model", missed_calls: { metadata: ["stet.priority"], count: null } },
  ]);
  expect(formatMetadataReports(bodies).warnings).toEqual([
    "Warning: Any unfinished calls of Model keep their earlier stet.priority; Stet could not count them",
  ]);
});

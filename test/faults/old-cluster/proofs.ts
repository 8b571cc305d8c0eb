/** Shows that the product reads the copied rows as its own. Each function returns what is wrong. */
import type { TestCluster } from "../failover/cluster.ts";
import { verifyReplicas } from "../failover/leaders.ts";
import { poll } from "../harness.ts";
import { SEEDS, type Sizes } from "./aging.ts";
import { type KeyedCopy, objectOf } from "./copy-rows.ts";
import { LONG, NODE_COUNT, orderOf, requestJson, type Site } from "./site.ts";

const CALLED_OBJECTS = 50;

/** Repeats the calls of copies, which must get the stored results, and calls copied objects. */
export async function findWrongAnswers(
  site: Site,
  sizes: Sizes,
  copies: readonly KeyedCopy[],
): Promise<string[]> {
  const problems = copies.length === 0 ? ["no copy has an idempotency key"] : [];
  for (const { id, idempotencyKey, result } of copies) {
    const answer = await site.call({ path: "/Orders/place", body: orderOf("new"), idempotencyKey });
    const isStored = answer.invocationId === id && answer.text === result;
    if (!isStored) problems.push(`${id} has run again as ${answer.invocationId}`);
  }
  const step = Math.ceil(sizes.objects / CALLED_OBJECTS);
  for (let number = 0; number < sizes.objects; number += step) {
    const { scope, key } = objectOf(number, sizes);
    const path = `/restate/scope/${scope}/call/Customer/${key}/add`;
    const { text } = await site.call({ path, body: orderOf(key) });
    if (text !== "2") problems.push(`${key} of ${scope} counts ${text} calls, not 2`);
  }
  return problems;
}

/** Counts by SQL. Calls that came after the aging do not change these counts. */
export async function findWrongCounts(admin: string, sizes: Sizes): Promise<string[]> {
  const copied = "scope LIKE 'tenant-%' AND key = 'count'";
  const expected = {
    [`count(*) AS count FROM sys_invocation WHERE created_at <= (
      SELECT max(created_at) FROM sys_invocation WHERE target_handler_name = 'wait')`]:
      sizes.invocations + SEEDS.ended + SEEDS.unfinished,
    [`count(*) AS count FROM state WHERE ${copied}`]: sizes.objects,
    [`count(DISTINCT scope) AS count FROM state WHERE ${copied}`]: sizes.tenants,
    "count(*) AS count FROM sys_deployment": sizes.deployments,
    "count(*) AS count FROM sys_schedule": sizes.schedules,
  };
  const problems: string[] = [];
  for (const [select, count] of Object.entries(expected)) {
    const query = `SELECT ${select}`;
    const found = await countBySql(admin, query);
    if (found !== count) problems.push(`${query}: ${found}, not ${count}`);
  }
  return problems;
}

/** Returns the column `count` of the query's first row. */
export async function countBySql(admin: string, query: string): Promise<number> {
  const { rows } = await requestJson<{ rows: { count: number }[] }>("POST", `${admin}/query`, {
    query,
  });
  return Number(rows[0]?.count);
}

/** A leader that hands over compares nothing, so this asks again while some are undecided. */
export async function findUnequalReplicas(cluster: TestCluster): Promise<string[]> {
  let problems: string[] = [];
  await poll(async () => {
    const verified = await verifyReplicas(cluster, LONG.timeoutMs);
    const others = verified.filter(({ kind, count = 0 }) => kind !== "equal" || count < NODE_COUNT);
    problems = others.map((partition) => JSON.stringify(partition));
    return others.length > 0 && others.every(({ kind }) => kind !== "diverged") && "undecided";
  });
  return problems;
}

/** Shows that the product reads the copied rows as its own. Each function returns what is wrong. */
import type { TestCluster } from "../failover/cluster.ts";
import { verifyReplicas } from "../failover/leaders.ts";
import { poll } from "../harness.ts";
import { SEEDS, type Sizes } from "./aging.ts";
import { type KeyedCopy, objectOf } from "./copy-rows.ts";
import { LONG, NODE_COUNT, orderOf, requestJson, type Site } from "./site.ts";

const CALLED_OBJECTS = 50;
/** A query may not read all of the state, and looks up at most so many scopes by name. */
const SCOPES_PER_QUERY = 1_000;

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
  const expected = {
    [`count(*) AS count FROM sys_invocation WHERE created_at <= (
      SELECT max(created_at) FROM sys_invocation WHERE target_handler_name = 'wait')`]:
      sizes.invocations + SEEDS.ended + SEEDS.unfinished,
    "count(*) AS count FROM sys_deployment": sizes.deployments,
    "count(*) AS count FROM sys_schedule": sizes.schedules,
  };
  const problems: string[] = [];
  for (const [select, count] of Object.entries(expected)) {
    const query = `SELECT ${select}`;
    const found = await countBySql(admin, query);
    if (found !== count) problems.push(`${query}: ${found}, not ${count}`);
  }
  return [...problems, ...(await findWrongTenants(admin, sizes))];
}

/** Each tenant has an equal share of the objects. */
async function findWrongTenants(admin: string, sizes: Sizes): Promise<string[]> {
  const problems: string[] = [];
  for (let from = 0; from < sizes.tenants; from += SCOPES_PER_QUERY) {
    const length = Math.min(SCOPES_PER_QUERY, sizes.tenants - from);
    const scopes = Array.from({ length }, (_, i) => `'${objectOf(from + i, sizes).scope}'`);
    const found = await countBySql(
      admin,
      `SELECT count(*) AS count FROM (
        SELECT scope FROM state WHERE scope IN (${scopes}) AND key = 'count'
        GROUP BY scope HAVING count(*) = ${sizes.objects / sizes.tenants})`,
    );
    if (found !== length) problems.push(`${found} of ${length} tenants from ${from} on are whole`);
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
  let others: Awaited<ReturnType<typeof verifyReplicas>> = [];
  const compare = async () => {
    const ids = others.map(({ partitionId }) => partitionId);
    const verified = await verifyReplicas(cluster, LONG.timeoutMs, ids);
    others = verified.filter(({ kind, count = 0 }) => kind !== "equal" || count < NODE_COUNT);
    return others.length > 0 && others.every(({ kind }) => kind !== "diverged") && "undecided";
  };
  // The first comparison of an aged cluster alone outlasts the patience of `poll`.
  if (await compare()) await poll(compare);
  return others.map((partition) => JSON.stringify(partition));
}

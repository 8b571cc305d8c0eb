import type { Scenario } from "../scenario.ts";

/** Two tables joined without a condition: it would take days. */
const ENDLESS =
  "SELECT a.value FROM range(10000000) a, range(10000000) b WHERE a.value + b.value = 7";

export const scenario: Scenario = {
  says: "a node stops cleanly, or at once, while SQL statements run that do not end",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const node = await stage.node();
    const query = (sql: string) => {
      const headers = { accept: "application/json" };
      return stage.ask(`${node.admin}/query`, { query: sql }, { headers });
    };
    const runEndless = async () => {
      const answers = [query(ENDLESS), query(ENDLESS)];
      // Answered by the same process, so the others have begun.
      await query("SELECT 1");
      return answers;
    };

    const refused = await runEndless();
    await node.end("SIGTERM");
    stage.check("a graceful stop is one", node.exitCode === 0, node.exitCode);
    const statuses = (await Promise.all(refused)).map(({ status }) => status);
    stage.check("nobody is left without an end", statuses.length === 2, statuses);

    node.spawn();
    await node.whenReady();
    await runEndless();
    const ended = node.end("SIGTERM");
    node.signal("SIGTERM");
    await ended;
    stage.check("the second signal ends it at once", node.exitCode !== undefined, node.exitCode);
  },
};

/** Three nodes: a page hears at once of what the others do, and goes on when one is killed. */
import { openThreeNodes } from "./sample/three-nodes.ts";
import { Visitor } from "./visitor.ts";

/** Returns what was wrong, in words. */
export async function watchNodeLoss(): Promise<readonly string[]> {
  const { nodes, send, close } = await openThreeNodes();
  const [first, , last] = nodes;
  const visitor = await Visitor.start(last?.admin ?? "");
  const wanted = async (what: string, done: Promise<unknown>): Promise<void> => {
    await done.catch((error: Error) => {
      visitor.problems.push(`three nodes: ${what}: ${error.message.split("\n")[0]}`);
    });
  };
  try {
    const page = await visitor.open("invocations", "three nodes");
    const lists = async (what: string, node: number): Promise<void> => {
      const id = await send(node, "Orders/check", { id: "o-1", lines: [1] });
      await wanted(what, page.locator(`[role=row] a[href$="${id}"]`).waitFor());
    };
    for (const node of nodes.keys()) await lists(`a run of node ${node + 1} is listed`, node);
    await first?.end("SIGKILL");
    await lists("runs are listed when a node is gone", 1);
    await page.goto(`${last?.admin}/ui/cluster`);
    await wanted("names the lost node", page.getByText("node-1 is down").first().waitFor());
    await page.goto(`${last?.admin}/ui/`);
    await wanted("says it at the start", page.getByRole("link", { name: /is down/ }).waitFor());
  } finally {
    await visitor.close();
    await close();
  }
  return visitor.problems;
}

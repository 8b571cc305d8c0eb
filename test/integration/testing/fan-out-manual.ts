/** The code of `docs/fan-out.md`, with a stand-in for a database. */
import * as stet from "#libraries/handlers/index";
import { follow } from "#libraries/page/index";

interface Row {
  readonly name: string;
  readonly price: number;
}

const saveProduct = async ({ name }: Row) => name;

const importRow = stet.task({ name: "ImportRow", scope: "none" }, async (context, row: Row) => {
  if (row.price < 0) throw new stet.TerminalError(`${row.name} has a negative price`);
  return context.step("save", () => saveProduct(row));
});

export const imports = stet.workflow({
  name: "Import",
  scope: "none",
  handlers: {
    run: async (context, rows: Row[]) => {
      const progress = `import/${context.key}`;
      const results = await context.fanOut(importRow, rows, { concurrency: 20, progress });
      return results.flatMap((result) => (result.ok ? [] : [result.error.message]));
    },
    progress: (context) => context.stream<stet.Progress>(`import/${context.key}`).share(),
  },
});

export const services = [imports, importRow];

export async function showProgress(
  shared: stet.SharedStream<stet.Progress>,
  show: (text: string) => void,
) {
  for await (const { messages } of follow(shared)) {
    const last = messages.at(-1);
    if (last) show(`${last.done} of ${last.total} done, ${last.failed} failed`);
  }
}

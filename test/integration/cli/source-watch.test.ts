// How files are written is up to editors: in place, or beside and then moved over the old one.
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { watchSources } from "#cli/dev/source-watch";

let folder: string;
let end: () => void;
let noticed: (file: string) => void;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-watch-"));
  mkdirSync(join(folder, "src"));
  write("src/app.ts");
  end = watchSources(
    folder,
    (file) => noticed(file),
    (reason) => {
      throw new Error(reason);
    },
  );
});

afterEach(() => {
  end();
  rmSync(folder, { recursive: true });
});

let count = 0;

function write(file: string, text = `// source ${count++}\n`): void {
  writeFileSync(join(folder, file), text);
}

function replace(file: string): void {
  write(`${file}~`);
  renameSync(join(folder, `${file}~`), join(folder, file));
}

/** Resolves with all that it was told of, as soon as this file is among it. */
async function until(file: string, change: () => void): Promise<readonly string[]> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const told: string[] = [];
  noticed = (each) => {
    told.push(each);
    if (each === file) resolve();
  };
  change();
  await promise;
  return told;
}

test("every save is noticed, however often a file is replaced", async () => {
  await until("src/app.ts", () => write("src/app.ts"));
  await until("src/app.ts", () => replace("src/app.ts"));
  await until("src/app.ts", () => replace("src/app.ts"));
  await until("src/app.ts", () => write("src/app.ts"));
});

test("the same text again is no change", async () => {
  await until("src/app.ts", () => write("src/app.ts", "// generated"));

  const told = await until("src/other.ts", () => {
    write("src/app.ts", "// generated");
    write("src/other.ts");
  });

  expect(told).toEqual(["src/other.ts"]);
});

test("folders that come later are watched, also in place of others", async () => {
  await until("src/orders/order.ts", () => {
    rmSync(join(folder, "src"), { recursive: true });
    mkdirSync(join(folder, "src", "orders"), { recursive: true });
    write("src/orders/order.ts");
  });
  await until("src/orders/order.ts", () => replace("src/orders/order.ts"));
  await until("src/orders/order.ts", () => write("src/orders/order.ts"));
});

test("what tools write is passed over", async () => {
  const told = await until("go.mod", () => {
    for (const place of ["dist", "node_modules/a", ".stet"]) {
      mkdirSync(join(folder, place), { recursive: true });
      write(`${place}/index.js`);
    }
    write("go.mod");
  });

  expect(told).toEqual(["go.mod"]);
});

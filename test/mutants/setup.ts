// Vitest runs this before each test file in the copy, so that each file reports what it reaches.
import { appendFileSync } from "node:fs";
import { join, relative } from "node:path";
import { expect } from "vitest";

const root = join(import.meta.dirname, "../..");
const file = relative(root, expect.getState().testPath ?? "");

(globalThis as { reachedDefects?: Uint8Array }).reachedDefects?.fill(0);
appendFileSync(join(root, "events"), `${JSON.stringify({ type: "started", file })}\n`);

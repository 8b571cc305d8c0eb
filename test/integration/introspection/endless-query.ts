// Ends its process in the way that is named, with code 7, while statements run that never end.
import process from "node:process";
import { FakeScanner, startIntrospection } from "./introspection-harness.ts";

const ENDLESS =
  "SELECT a.value FROM range(10000000) a, range(10000000) b WHERE a.value + b.value = 7";

const introspection = startIntrospection(new FakeScanner(), {});
// Answered by the same process, so the engine is loaded by then.
await introspection.query("SELECT 1", "json");
for (let i = 0; i < 3; i++) introspection.query(ENDLESS, "json").catch(() => {});
await new Promise((resolve) => setTimeout(resolve, 300));

if (process.argv[2] === "close") await introspection.close();
if (process.argv[2] === "throw") {
  process.on("uncaughtException", () => process.exit(7));
  throw new Error("A defect");
}
process.exit(7);

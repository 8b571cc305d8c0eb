// Usage: conformance.js URL SCENARIO...
// The official command takes one scenario, and most of its time goes into loading its dependencies.
// So this process runs the command once for each scenario, and prints a line before each.
import process from "node:process";

const COMMAND = "./node_modules/@modelcontextprotocol/conformance/dist/index.js";
const [node, script, url, ...scenarios] = process.argv;
const { exit } = process;

for (const scenario of scenarios) {
  const { promise, resolve } = Promise.withResolvers();
  process.argv = [node, script, "server", "--url", url, "--scenario", scenario];
  process.exit = resolve;
  process.stdout.write(`\n#### ${scenario}\n`);
  await import(`${COMMAND}?${scenario}`);
  await promise;
}
process.stdout.write("", () => exit(0));

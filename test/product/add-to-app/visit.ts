// Runs in an image's folder, in a network of its own: starts the image's command beside a node that
// signs, and sends the manual's request. The arguments are that request, and the command's words.
import assert from "node:assert/strict";
import { join } from "node:path";
import process from "node:process";
import { ROOT } from "../../../deploy/packages/places.ts";
import { hasInvocation, shell, start, started, until } from "../web-apps/machine.ts";

const STET = `'${join(ROOT, "node_modules", ".bin", "stet")}'`;
const KEY_SETTING = "STET_WORKER__INVOKER__REQUEST_IDENTITY_PRIVATE_KEY_PEM_FILE";

const [request = "", ...command] = process.argv.slice(2);
const mount = `http://${/localhost:\d+/.exec(request)?.[0]}/api/stet`;
const statusOf = (url: string) =>
  fetch(url).then(
    ({ status }) => status,
    () => 0,
  );

try {
  await shell("openssl genpkey -algorithm ed25519 -out identity.pem", "..");
  const key = await shell(`${STET} deployments public-key identity.pem`, "..");
  start(`env ${KEY_SETTING}=identity.pem ${STET} server`, "..");
  const variables = `STET_INGRESS_URL=http://localhost:8080 REQUEST_IDENTITY_KEYS=${key}`;
  const app = start(`env ${variables} ${command.join(" ")}`);
  await until("the app", async () => (await statusOf(`${mount}/discover`)) !== 0);
  assert.equal(await statusOf(`${mount}/discover`), 401);
  await until("the node", async () => (await statusOf("http://localhost:9070/health")) === 200);
  await shell(`${STET} cluster status --wait 1m`);
  await shell(`${STET} deployments register ${mount} --use-http1.1 --yes`);
  await shell(request);
  await until("the job", () => app.output.includes("Welcome, you@example.com"));
  await until("the job's end", () => hasInvocation("succeeded"));
  process.exit(0);
} catch (error) {
  const outputs = started.map(({ child }) => child.output.slice(-2_000));
  process.stderr.write(`${[(error as Error).stack, ...outputs].join("\n")}\n`);
  process.exit(1);
}

/** Runs a shop's production build against a protected node, through a kill and three deploys. */
import { deepStrictEqual, doesNotMatch, match, strictEqual } from "node:assert";
import { appendFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { listeningAddresses } from "#fixtures/closed-service";
import type { StetProcess } from "#fixtures/stet-process";
import { passed } from "../agent/checks.ts";
import type { Customer } from "./customer.ts";
import { runDeployScript } from "./deploy-script.ts";
import { ONCE, useFeatures } from "./features.ts";
import { APP, copyProject, edit, hasInvocation, prints, shell, start, until } from "./machine.ts";
import { count, hold, requests, whenRequested } from "./provider.ts";
import type { Shop } from "./shops.ts";

const MOUNT = `${APP}/api/stet`;
const REGISTER = `stet deployments register ${MOUNT} --use-http1.1 --apply-rules --yes`;
const NEXT_RELEASE = "../release-2";
const [ROWS, CONCURRENCY] = [40, 5];
const DIGEST_MS = 2_000;
const SETTINGS = `bind-ip = "127.0.0.1"
ingress.require-token = true
streams.bind-address = "127.0.0.1:8081"
streams.advertised-address = "http://localhost:8081"
worker.invoker.request-identity-private-key-pem-file = "identity.pem"
`;

/** The running app at each port. */
const apps = new Map<number, StetProcess>();

export async function produce(shop: Shop, customer: Customer): Promise<void> {
  // A pipeline builds without the secrets of Stet.
  const [variables] = await Promise.all([startNode(), buildReleases(shop)]);
  const database = `DATABASE_URL=${shop.database}${resolve("shop.db")}\n`;
  for (const folder of [".", NEXT_RELEASE])
    appendFileSync(join(folder, ".env"), variables + database);
  await startApp(shop);
  await shell(REGISTER);
  const post = { method: "POST", body: '"stranger@example.com"' };
  strictEqual((await fetch(`${MOUNT}/invoke/Shop/welcome`, post)).status, 401);
  strictEqual((await fetch("http://localhost:8080/Shop/welcome", post)).status, 401);
  passed("the mount refuses a call without a signature, and the node one without a token");

  await useFeatures(shop, customer, 100);
  await kill(shop, customer);
  await addJob(shop, customer);
  await renameAndRemoveJob(shop);
  countMails();
  doesNotMatch(await shell("stet cluster health"), /_OPEN|_UNCHECKED|_NOT_APPLIED/);
  passed("the node is healthy, and reports nothing open");
}

/** Protects a node as `docs/production.md` does, and returns the lines for the app's `.env`. */
async function startNode(): Promise<string> {
  writeFileSync("../stet.toml", SETTINGS);
  await shell("openssl genpkey -algorithm ed25519 -out ../identity.pem");
  const serve = async (flags: string) => {
    const node = start(`stet server --config-file stet.toml ${flags}`, "..");
    const isReady = () =>
      fetch("http://localhost:8080/restate/ready").then(
        (reply) => reply.ok,
        () => false,
      );
    await until("the node", isReady);
    return node;
  };
  const open = await serve("");
  process.env["RESTATE_AUTH_TOKEN"] = await shell("stet access init --token-only --yes", "..");
  await open.end();
  await serve("--require-protection");
  return `STET_INGRESS_URL=http://localhost:8080
STET_INGRESS_TOKEN=${await shell("stet access create shop --role caller")}
REQUEST_IDENTITY_KEYS=${await shell("stet deployments public-key ../identity.pem")}
`;
}

async function buildReleases(shop: Shop): Promise<void> {
  if (shop.build !== undefined) await shell(shop.build);
  await copyProject(".", NEXT_RELEASE);
  edit(join(NEXT_RELEASE, shop.jobs), { '"standard"': '"express"', "0 3 * * *": "0 4 * * *" });
  edit(join(NEXT_RELEASE, shop.jobs), shop.digest);
  if (shop.build !== undefined) await shell(shop.build, NEXT_RELEASE);
}

async function startApp(shop: Shop, folder = ".", port = 3_000, digest = ""): Promise<void> {
  const app = start(
    `env -u RESTATE_AUTH_TOKEN DIGEST=${digest} ${shop.start} --port ${port}`,
    folder,
  );
  await prints(app, shop.ready);
  apps.set(port, app);
}

/** Leaves an order waiting, a job inside its second step, and an import half done. */
async function startWork(customer: Customer, name: string) {
  const holds = [hold("/mails"), hold("/products", ROWS / 2)];
  const order = await customer.order();
  await customer.subscribe(`${name}@example.com`);
  const page = await customer.startImport(name, ROWS);
  await whenRequested("/mails", name);
  await whenRequested("/products", name, ROWS / 2 + CONCURRENCY);
  return {
    release(): void {
      for (const release of holds) release();
    },
    async finish(): Promise<void> {
      await customer.pay(order);
      await customer.finishImport(page, ROWS);
      await whenRequested("/mails", order);
      await until("the job's end", async () => !(await hasInvocation("unfinished+service:Shop")));
      deepStrictEqual(
        [count("/coupons", name), count("/payments", order), count("/shipments", order)],
        [ONCE, ONCE, ONCE],
      );
    },
  };
}

async function kill(shop: Shop, customer: Customer): Promise<void> {
  const work = await startWork(customer, "killed");
  await apps.get(3_000)?.end("SIGKILL");
  work.release();
  await startApp(shop);
  await work.finish();
  deepStrictEqual(count("/mails", "killed"), { requests: 2, effects: 1 });
  deepStrictEqual(count("/products", "killed"), {
    requests: ROWS - 1 + CONCURRENCY,
    effects: ROWS - 1,
  });
  passed("after a kill, all work ends, and only the interrupted steps repeat, with their keys");
}

/** @param whileDown runs when the old app has closed its port */
function deploy(shop: Shop, digest: string, whileDown: () => unknown): Promise<void> {
  return runDeployScript(NEXT_RELEASE, async (verb, port) => {
    const stopped = apps.get(port)?.end("SIGTERM");
    apps.delete(port);
    await until("the old app to close its port", () => listeningAddresses(port).length === 0);
    if (port === 3_000) await whileDown();
    await stopped;
    if (verb === "restart") await startApp(shop, `../port-${port}`, port, digest);
  });
}

async function addJob(shop: Shop, customer: Customer): Promise<void> {
  const work = await startWork(customer, "deployed");
  await deploy(shop, "News/daily", work.release);
  await work.finish();
  deepStrictEqual(count("/products", "deployed"), { requests: ROWS - 1, effects: ROWS - 1 });
  deepStrictEqual(count("/shipments", "express"), ONCE);
  match(await shell("stet schedules list"), /0 4 \* \* \*/);
  await whenRequested("/mails", "daily");
  passed("a deploy with calls in flight repeats no step, and brings new code and a new job");
}

async function renameAndRemoveJob(shop: Shop): Promise<void> {
  // The job comes due at least once while the app is down.
  const comeDue = () => sleep(DIGEST_MS - (Date.now() % DIGEST_MS));
  await deploy(shop, "Letters/digest", comeDue);
  await whenRequested("/mails", '"digest"');
  await deploy(shop, "", comeDue);
  doesNotMatch(await shell("stet schedules list"), /News|Letters/);
  await until("all calls to end", async () => !(await hasInvocation("unfinished")));
  passed("deploys rename and remove a job that comes due meanwhile, and leave no call behind");
}

function countMails(): void {
  const dueMs = requests("/mails", "Digest").map((each) => Date.parse(each.idempotencyKey));
  const gapsMs = dueMs.slice(1).map((timeMs, at) => timeMs - (dueMs[at] ?? 0));
  deepStrictEqual(new Set(gapsMs), new Set([DIGEST_MS]));
  const others: Record<string, number> = {};
  for (const { body } of requests("/mails").filter(({ body }) => body["subject"] !== "Digest")) {
    const name = `${body["subject"]} ${body["email"]}`;
    others[name] = (others[name] ?? 0) + 1;
  }
  deepStrictEqual(others, {
    "Welcome first@example.com": 1,
    "Welcome nobody@bounce.example": 3,
    "Welcome killed@example.com": 2,
    "Welcome deployed@example.com": 1,
    "Receipt books@example.com": 3,
  });
  passed("no deploy has repeated or dropped a mail");
}

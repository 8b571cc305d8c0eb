// One Django project on PostgreSQL, in each way to serve it. Needs `make build python-tools`.
import { once } from "node:events";
import { symlinkSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { delimiter, dirname, join } from "node:path";
import process from "node:process";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { PASSWORD, Postgres } from "#fixtures/postgres";
import { skipWhen } from "#fixtures/skip";
import { STET, StetProcess } from "#fixtures/stet-process";
import { startNginx } from "./nginx.ts";
import { post } from "./web-app.ts";

const ROOT = join(import.meta.dirname, "../../..");
const PROJECT = join(import.meta.dirname, "hosted");
const SECRET = "open sesame";
const GUNICORN = "gunicorn django.core.wsgi:get_wsgi_application() -b 127.0.0.1:PORT";
/** Each is the name of a service, with what follows `python -m`. */
const COMMANDS = {
  Gunicorn: `${GUNICORN} --threads 8`,
  GunicornDefaults: GUNICORN,
  Gevent: `${GUNICORN} --worker-class gevent`,
  Uvicorn: "uvicorn --factory django.core.asgi:get_asgi_application --port PORT",
  Asgi: "uvicorn worker:mount --port PORT",
  Serve: "worker",
  Connect: "worker",
  Fixture:
    "pytest -s -W error --disable-plugin-autoload -p no:cacheprovider -p no:logging " +
    "-p stet.pytest_plugin -p pytest_django.plugin -o stet_app=jobs:services --pyargs fixture",
};
type Name = keyof typeof COMMANDS;
const WAYS = ["Gunicorn", "Uvicorn", "Asgi", "Serve", "Connect", "Fixture"] as const;

let node: NodeProcess;
let postgres: Postgres;
const processes = new Set<StetProcess>();
const apps = {} as Record<Name, { child: StetProcess; url: string; ingress: string }>;

const call = (name: Name, handler: string, input?: unknown) =>
  post(`${apps[name].ingress}/${name}/${handler}`, input);
const register = (url: string) =>
  post(`${node.admin}/deployments`, { uri: `${url}/api/stet`, use_http_11: true });
const openGate = (name: Name) => writeFileSync(join(node.folder, `${name}.gate`), "");

async function start(name: Name): Promise<void> {
  const [port] = await findFreePorts(1);
  const environment = {
    SERVICE: name,
    PORT: `${port}`,
    STET_DEV: "1",
    HOME: node.folder,
    INGRESS: node.ingress,
    PGPORT: `${postgres.port}`,
    PGPASSWORD: PASSWORD,
    DJANGO_SETTINGS_MODULE: "settings",
    PATH: [node.folder, dirname(process.execPath), process.env["PATH"]].join(delimiter),
    PYTHONPATH: [PROJECT, join(ROOT, "src/libraries/python")].join(delimiter),
    PYTHONPYCACHEPREFIX: join(ROOT, ".build/python/compiled"),
    PYTHONDONTWRITEBYTECODE: "",
  };
  const words = COMMANDS[name].replace("PORT", `${port}`).split(" ");
  const command = [join(ROOT, ".build/python/tools/bin/python"), "-m"];
  const child = new StetProcess(words, { command, environment, folder: node.folder });
  processes.add(child);
  await child.whenSaid("http://127.0.0.1:");
  const ingress = /ingress (http\S+)/.exec(child.output)?.[1] ?? node.ingress;
  apps[name] = { child, url: `http://127.0.0.1:${port}`, ingress };
}

async function deploy(name: Name): Promise<void> {
  await start(name);
  const { url } = apps[name];
  if (name === "Connect") {
    const to = ["--to", node.ingress, "--admin", node.admin, "--secret", SECRET];
    const connector = new StetProcess(["connect", url, "--name", "jobs", ...to]);
    processes.add(connector);
    await connector.whenSaid("serve as");
  } else if (name === "Serve") await post(`${node.admin}/deployments`, { uri: url });
  else if (name !== "Fixture") await eventually(() => register(url));
}

/** Sends 120 jobs that wait for their gate. */
async function sendBacklog(name: Name): Promise<{ invocationId: string }[]> {
  const sent = Array.from({ length: 120 }, (_, number) => call(name, "backlog/send", number));
  await apps[name].child.whenSaid("at the gate");
  return await Promise.all(sent);
}

beforeAll(async () => {
  node = await NodeProcess.start({ settings: { INGRESS__DIAL_IN_SECRET: SECRET } });
  postgres = await Postgres.start();
  symlinkSync(STET, join(node.folder, "stet"));
  await Promise.all(WAYS.map(deploy));
}, 300_000);

afterAll(async () => {
  await Promise.allSettled([...processes].map((each) => each.end("SIGKILL")));
  await node?.dispose();
  await postgres?.dispose();
});

describe.concurrent.each(WAYS)("served by %s", (name) => {
  test("a job with a plain def uses the ORM", async () => {
    expect(await call(name, "plain")).toBe("app");
  });

  test("45 blocking steps take turns in 40 threads, and leave the loop its own", async () => {
    expect(await call(name, "crowd")).toEqual([40, 45]);
  });

  test("a sleep and a send go on if their time has passed", async () => {
    expect(await call(name, "late")).toBe("app");
  });

  test("a failing job logs each line and traceback once, and runs on_failure", async () => {
    const { child } = apps[name];

    await expect(call(name, "fail", 7)).rejects.toThrow("Caused by: ConnectionError('refused')");

    await child.whenSaid("marks order");
    expect(child.errors.match(/(?<=inv_\w+: ).*|in deliver$/gm)).toEqual([
      "starts",
      "goes on",
      'The step "deliver" has failed in attempt 1',
      "in deliver",
      'The step "deliver" has failed in attempt 2, which was its last',
      "in deliver",
      "app marks order 7",
    ]);
  });
});

test("no way to serve keeps a connection, or loses an attempt to PostgreSQL's restart", async () => {
  const queryAll = () => Promise.all(WAYS.map((name) => call(name, "queries")));
  const open = "SELECT application_name FROM pg_stat_activity WHERE application_name = ANY($1)";
  await queryAll();
  await expect.poll(() => postgres.query(open, [WAYS])).toEqual([]);

  await postgres.crash();
  await postgres.run();

  expect(await queryAll()).toEqual(WAYS.map(() => ["app", "app", "app", "app"]));
});

test("pytest drops its database after the jobs have used it", async () => {
  const { child } = apps.Fixture;

  openGate("Fixture");

  expect(await child.whenEnded(), child.output).toBe(0);
  processes.delete(child);
  expect(await postgres.query("SELECT 1 FROM pg_database WHERE datname ~ '^test_'")).toEqual([]);
});

test("Gunicorn with eight threads serves a page while 120 jobs wait, and then runs each once", async () => {
  const { url, child } = apps.Gunicorn;
  const started = async () => (await fetch(url)).json();
  const sent = await sendBacklog("Gunicorn");
  await child.whenSaid("at the gate", 2);

  expect(await started()).toBe(2);

  openGate("Gunicorn");
  for (const { invocationId } of sent) {
    await (await fetch(`${node.ingress}/restate/attach/${invocationId}`)).text();
  }
  expect(await started()).toBe(120);
});

test("a backlog of jobs that wait for each other through the client ends", async () => {
  const sent = await Promise.all(
    Array.from({ length: 12 }, () => call("Gunicorn", "chain/send", 3)),
  );

  // A look at an output passes no bound, as a wait for it would.
  const outputs = () =>
    Promise.all(
      sent.map(async ({ invocationId }) =>
        (await fetch(`${node.ingress}/restate/output/${invocationId}`)).text(),
      ),
    );
  await expect.poll(outputs, { timeout: 60_000, interval: 250 }).toEqual(sent.map(() => "3"));
});

test("with Gunicorn's defaults a page waits for at most two of 120 jobs", async () => {
  await deploy("GunicornDefaults");
  const { url, child } = apps.GunicornDefaults;
  await sendBacklog("GunicornDefaults");

  const page = get(url).once("finish", () => openGate("GunicornDefaults"));

  const [response] = await once(page, "response");
  expect(await text(response)).toMatch(/^[0-2]$/);
  await child.whenSaid("Start Gunicorn with --threads");
  processes.delete(child);
  await child.end("SIGKILL");
});

test("Gunicorn with gevent tells the registration the remedy, and serves pages", async () => {
  await start("Gevent");
  const page = async () => (await fetch(apps.Gevent.url)).text();
  await page();

  await expect(register(apps.Gevent.url)).rejects.toThrow("--worker-class gthread");

  expect(await page()).toBe("0");
});

const WHEN_ASKED = skipWhen(process.env["LONG_STEPS"] !== "1", "make long-steps runs it");

describe("behind nginx's defaults", WHEN_ASKED, () => {
  test.concurrent.each<Name>(["Gunicorn", "Uvicorn", "Asgi"])(
    "a step of 70 s runs once on %s",
    { timeout: 240_000 },
    async (name) => {
      const [port = 0] = await findFreePorts(1);
      processes.add(startNginx(node.folder, port, apps[name].url));
      await eventually(() => register(`http://127.0.0.1:${port}`));

      expect(await call(name, "slow", 70)).toBe(1);
    },
  );
});

/** Runs each block of the guide as it is printed, and checks what the guide promises of it. */
import assert from "node:assert/strict";
import { readFileSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { FakeS3, S3_KEY, S3_REGION, S3_SECRET } from "#fixtures/s3-server";
import { ROOT } from "../../../../deploy/packages/places.ts";
import { readBlocksOf } from "../../examples/code-blocks.ts";
import { Ledger } from "../calls/ledger.ts";
import type { Port } from "../calls/port.ts";
import { untilReplicated } from "../calls/status.ts";
import { withLongCalls } from "../calls/steps.ts";
import { askApi } from "../cluster/api.ts";
import { BROKEN_TAG } from "../cluster/images.ts";
import { NODE_ADDRESS } from "../cluster/network.ts";
import { note, shell, writeConfig } from "../cluster/shell.ts";
import { Installation, SMALL } from "../installation.ts";
import type { Plan } from "../plan.ts";
import { until } from "../until.ts";

const PAGE = "docs/kubernetes.md";
/** An installation also gets this machine's sizes, and the secret that the reader has to bring. */
const HELM = `helm() { if [ $1 = install ]; then
  set -- "$@" ${SMALL} --set 'envFrom[0].secretRef.name=store'; fi; command helm "$@"; }`;
/** The manual promises that a restore loses only the last few seconds. */
const ARCHIVED_MS = 15_000;
const STEP_SECONDS = 8;

/** Hands out the blocks of the page in their order, so that none is left out. */
class Reader {
  readonly unread: string[];

  constructor(checkout: string) {
    this.unread = readBlocksOf(relative(ROOT, join(checkout, PAGE))).map(({ text }) => text);
  }

  /** Returns the next block, which has to have these words. */
  read(words: string): string {
    const text = this.unread.shift() ?? "";
    assert.ok(text.includes(words), `The next block of ${PAGE} lacks "${words}":\n${text}`);
    return text.replaceAll("<your registry>", "docker.io/library");
  }

  run(words: string): Promise<string> {
    return shell(`${HELM}\n${this.read(words)}`);
  }
}

export async function guide({ build }: Plan): Promise<void> {
  const reader = new Reader(build.folder);
  symlinkSync(join(build.folder, "deploy"), "deploy");
  await using site = await Installation.open("guide", "baseline");
  await startStore();
  note("installing a protected cluster");
  await reader.run("helm install");
  await reader.run("access create admin");
  note("starting the worker");
  writeConfig("worker.yaml", reader.read("kind: Deployment"));
  await reader.run("deployments register");
  await assertClosed(site);
  const ledger = new Ledger(await ingressOf(site));
  await ledger.during("a rollout of the worker", () =>
    withLongCalls(ledger.ingress, STEP_SECONDS, () => rollWorker(site)),
  );
  await ledger.during("turning on backups", () =>
    site.oneAtATime(() => reader.run("backup create")),
  );
  await turnOnAlerts(site, reader);
  await operate(site, reader, ledger);
  await sleep(ARCHIVED_MS);
  await loseAllVolumes(site);
  note("restoring");
  await reader.run("restore.from");
  ledger.ingress = await ingressOf(site);
  await reader.run("cluster resume");
  await ledger.during("counting on, with the old tokens", () => untilWhole(site, 3));
  assert.deepEqual(reader.unread, []);
}

async function operate(site: Installation, reader: Reader, ledger: Ledger): Promise<void> {
  const three = site.pods.nodes();
  await ledger.during("scaling to 5 and back", async () => {
    await reader.run("replicaCount=5");
    await untilWhole(site, 5);
    await reader.run("nodes drain");
    await untilWhole(site, 3);
  });
  site.assertUntouched(three);
  await ledger.during("a bad image, and helm rollback", async () => {
    await site.breakLastPod(`deploy/kubernetes/stet --set image.tag=${BROKEN_TAG}`);
    await reader.run("helm rollback");
    await untilWhole(site, 3);
  });
  site.assertUntouched(three.slice(0, 2));
  await ledger.during("the first pod loses its volume, and then the second", async () => {
    const commands = reader.read("delete pvc storage-stet-0");
    for (const pod of three.slice(0, 2)) {
      await shell(commands.replaceAll("stet-0", pod.name));
      await site.untilReplaced(pod);
    }
    await untilWhole(site, 3);
  });
}

async function startStore(): Promise<void> {
  const { endpoint } = await FakeS3.start(0, NODE_ADDRESS);
  await askApi("POST", "/api/v1/namespaces/guide/secrets", {
    metadata: { name: "store" },
    stringData: {
      AWS_ACCESS_KEY_ID: S3_KEY,
      AWS_SECRET_ACCESS_KEY: S3_SECRET,
      AWS_REGION: S3_REGION,
      AWS_EC2_METADATA_DISABLED: "true",
      STET_WORKER__SNAPSHOTS__AWS_ENDPOINT_URL: endpoint,
      STET_WORKER__SNAPSHOTS__AWS_ALLOW_HTTP: "true",
    },
  });
}

/** Reaches a Service with the files that the guide has written. */
async function portOf(site: Installation, servername: string, port: number, tokenFile: string) {
  const read = (name: string) => readFileSync(name, "utf8").trim();
  const access = { ca: read("ca.crt"), servername, token: read(tokenFile) };
  return { url: `https://${await site.addressOf(servername)}:${port}`, access };
}

function ingressOf(site: Installation): Promise<Port> {
  return portOf(site, "stet", 8080, "shop.token");
}

async function untilWhole(site: Installation, count: number): Promise<void> {
  await site.untilReady(count);
  await untilReplicated(await portOf(site, "stet-admin", 9070, "admin.token"), count);
}

async function assertClosed(site: Installation): Promise<void> {
  const paths = { 8080: "/Counter/first/add", 9070: "/services", 5122: "/metrics" };
  for (const [port, path] of Object.entries(paths)) {
    const url = `https://stet.guide.svc.cluster.local:${port}${path}`;
    await assert.rejects(shell(`curl -fsS --cacert ca.crt ${url}`), /error: 40[13]/);
  }
  const worker = `http://${await site.addressOf("orders-v42")}:9080/discover`;
  await assert.rejects(shell(`curl -fsS --http2-prior-knowledge ${worker}`), /error: 401/);
}

async function rollWorker(site: Installation): Promise<void> {
  const workers = () => site.pods.all().flatMap(({ name }) => (/^orders/.test(name) ? name : []));
  const old = workers();
  await shell("kubectl rollout restart deployment/orders-v42");
  await until("the old workers are gone", () => !workers().some((name) => old.includes(name)));
}

/** No Prometheus operator runs, so this defines its kinds, and scrapes as the monitor says. */
async function turnOnAlerts(site: Installation, reader: Reader): Promise<void> {
  note("turning on alerts");
  const group = "monitoring.coreos.com";
  const openAPIV3Schema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
  const versions = [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema } }];
  for (const kind of ["ServiceMonitor", "PrometheusRule"]) {
    const plural = `${kind.toLowerCase()}s`;
    await askApi("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
      metadata: { name: `${plural}.${group}` },
      spec: { group, scope: "Namespaced", names: { kind, plural }, versions },
    });
  }
  await reader.run("--role metrics");
  await reader.run("prometheusRule.enabled");
  const get = (what: string, path: string) => `kubectl get ${what} --output 'jsonpath={${path}}'`;
  assert.match(await shell(get("prometheusrules", "..alert")), /StetErrorsLogged/);
  const endpoint = JSON.parse(await shell(get("servicemonitor/stet", ".spec.endpoints[0]")));
  const { name, key } = endpoint.authorization.credentials;
  const token = await shell(`${get(`secret/${name}`, `.data.${key}`)} | base64 -d`);
  const target = `--connect-to ::${site.pods.get("stet-1").address}:5122`;
  const url = `${endpoint.scheme}://${endpoint.tlsConfig.serverName}/metrics`;
  await shell(`curl -fsS --cacert ca.crt --oauth2-bearer ${token} ${target} ${url} >metrics.txt`);
  assert.match(readFileSync("metrics.txt", "utf8"), /^stet_condition/m);
}

/** The empty pods have to wait, since a new cluster would answer as if nothing had ever run. */
async function loseAllVolumes(site: Installation): Promise<void> {
  note("losing all volumes");
  const old = site.pods.nodes();
  await shell("kubectl delete pvc --all --wait=false");
  await shell("kubectl delete pod stet-{0,1,2} --now --wait=false");
  for (const pod of old) {
    await site.untilReplaced(pod, ({ isRunning }) => isRunning);
    await site.untilLogged(pod.name, /stet cluster provision/);
  }
  assert.ok(!site.pods.nodes().some(({ isReady }) => isReady), "An empty pod is ready");
}

/** Upgrades the chart and the image of the last release, and then protects that cluster. */
import assert from "node:assert/strict";
import type { Ledger } from "../calls/ledger.ts";
import { PREVIOUS_TAG } from "../cluster/images.ts";
import { note, shell } from "../cluster/shell.ts";
import type { Build } from "../host/builds.ts";
import { chartOf, Installation, SMALL } from "../installation.ts";
import type { Plan } from "../plan.ts";

const OLD_IMAGE = `--set image.tag=${PREVIOUS_TAG}`;

export async function upgrade({ build, previous }: Plan): Promise<void> {
  assert.ok(previous !== undefined);
  await upgradeOne(previous, chartOf(build));
  await upgradeThree(previous, chartOf(build));
}

/** With `--reuse-values`, the new templates get the defaults of the old chart. */
async function upgradeOne(previous: Build, chart: string): Promise<void> {
  await using site = await Installation.open("upgrade-one");
  note("installing the default chart");
  await shell(`helm install stet ${chartOf(previous)} ${SMALL} ${OLD_IMAGE} --wait`);
  const ledger = await site.openLedger();
  const upgradeAndGrow = async () => {
    await site.roll(`helm upgrade stet ${chart} --reuse-values --set image.tag=`);
    await shell("kubectl scale statefulset/stet --replicas=3");
    await site.untilWhole(3);
  };
  await ledger.during("helm upgrade, and kubectl scale to 3", upgradeAndGrow, { mayFail: true });
  site.assertNoCrash();
}

async function upgradeThree(previous: Build, chart: string): Promise<void> {
  await using site = await Installation.open("upgrade");
  const ledger = await site.installThree(previous, OLD_IMAGE);
  const listVolumes = () => shell("kubectl get pvc --output 'jsonpath={..volumeName}'");
  const volumes = await listVolumes();
  const shrink = `helm upgrade stet ${chart} --set storage.retention.whenScaled=Delete`;
  await assert.rejects(shell(shrink), /would delete volumes/);
  const command = `helm upgrade stet ${chart} ${SMALL} --set replicaCount=3`;
  await ledger.during("helm upgrade", () => site.roll(command));
  await site.untilWhole(3);
  await site.stet("cluster finish-upgrade --yes");
  await protect(site, ledger, command);
  await assert.rejects(shell(command), /would turn TLS off/);
  assert.equal(await listVolumes(), volumes);
  site.assertNoCrash();
  await shell("helm uninstall stet --wait");
  await assert.rejects(shell(`helm install stet ${chart}`), /would turn TLS off/);
}

/** Follows the reference, with a secret of the form that cert-manager makes. */
async function protect(site: Installation, ledger: Ledger, upgradeCommand: string): Promise<void> {
  note("protecting the open cluster with a secret of the user's");
  const ca = await shell(`cd "$(mktemp -d)"
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=company -keyout ca.key -out ca.crt
    openssl req -x509 -newkey rsa:2048 -nodes -subj / -keyout tls.key -out tls.crt \
      -CA ca.crt -CAkey ca.key -addext basicConstraints=critical,CA:FALSE \
      -addext extendedKeyUsage=serverAuth,clientAuth \
      -addext 'subjectAltName=critical,DNS:*.stet-cluster.upgrade.svc,DNS:stet,DNS:stet-admin'
    kubectl create secret generic own --type kubernetes.io/tls \
      --from-file ca.crt,tls.crt,tls.key >&2
    cat ca.crt`);
  const admin = await site.stet("access create admin --role admin");
  const token = await site.stet(`access create shop --role caller --auth-token ${admin}`);
  await shell(`${upgradeCommand} --set tls.secretName=own,networkPolicy.enabled=true`);
  await site.deletePods(["stet-0", "stet-1", "stet-2"]);
  await site.untilReady(3);
  const access = { ca, servername: "stet", token };
  ledger.ingress = { url: `https://${await site.addressOf("stet")}:8080`, access };
  await shell("helm test stet");
  await ledger.during("counting on, with TLS and a token", () => site.stet("cluster status"));
}

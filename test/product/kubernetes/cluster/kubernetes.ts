/** Starts the programs of a Kubernetes with one node. Relative paths are in the run's state. */
import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { DEBIAN, STATE } from "../folders.ts";
import { until } from "../until.ts";
import { API, askApi, PROXY_PORT } from "./api.ts";
import { SANDBOX_IMAGE } from "./images.ts";
import { CNI_FOLDER, NODE_ADDRESS, NODE_NAME, POD_RANGE, SERVICE_RANGE } from "./network.ts";
import { shell, startDaemon, writeConfig } from "./shell.ts";

export const CONTAINERD_SOCKET = "/run/containerd/containerd.sock";
/** `HOME` is the run's state, so kubectl and Helm find this file by themselves. */
const kubeconfig = join(STATE, ".kube", "config");
const CERTIFICATE = join(STATE, "api.crt");
const KEY = join(STATE, "api.key");
/** Each volume serves one claim, and is never used again. */
const VOLUME_COUNT = 50;

export async function startContainerd(): Promise<void> {
  const cri = {
    sandbox_image: SANDBOX_IMAGE,
    // Root in a container may lack the right to lower a score.
    restrict_oom_score_adj: true,
    disable_apparmor: true,
    cni: { bin_dir: join(DEBIAN, "usr/lib/cni"), conf_dir: CNI_FOLDER },
  };
  const settings = stringify({
    version: 2,
    // The first would write to /opt, and the second would load a kernel module.
    disabled_plugins: ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"],
    plugins: { "io.containerd.grpc.v1.cri": cri },
  });
  startDaemon(["containerd"], { config: writeConfig("containerd.toml", settings) });
  await until("containerd answers", () => shell("ctr version"));
}

export async function startKubernetes(): Promise<void> {
  await createCredentials();
  await startControlPlane();
  await startNode();
  await createVolumes();
}

/** All programs share one certificate and one administrator's token. */
async function createCredentials(): Promise<void> {
  await shell(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=${NODE_NAME} \
    -addext subjectAltName=IP:${NODE_ADDRESS} -keyout api.key -out api.crt`);
  const token = randomUUID();
  writeConfig("tokens.csv", `${token},operator,operator,system:masters\n`);
  const cluster = { server: `https://${NODE_ADDRESS}:6443`, "certificate-authority": CERTIFICATE };
  writeConfig(kubeconfig, {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "test", cluster }],
    users: [{ name: "operator", user: { token } }],
    contexts: [{ name: "test", context: { cluster: "test", user: "operator" } }],
    "current-context": "test",
  });
}

async function startControlPlane(): Promise<void> {
  // In memory, etcd leaves the disk to Stet.
  startDaemon(["etcd"], { "data-dir": "/run/etcd" });
  startDaemon(["kube-apiserver"], {
    "etcd-servers": "http://127.0.0.1:2379",
    "advertise-address": NODE_ADDRESS,
    "service-cluster-ip-range": SERVICE_RANGE,
    "tls-cert-file": CERTIFICATE,
    "tls-private-key-file": KEY,
    "token-auth-file": "tokens.csv",
    "service-account-issuer": `https://${NODE_NAME}`,
    "service-account-key-file": KEY,
    "service-account-signing-key-file": KEY,
    "kubelet-preferred-address-types": "InternalIP",
    // That cache needs a newer etcd.
    "watch-cache": false,
  });
  startDaemon(["kubectl", "proxy"], { port: PROXY_PORT });
  await until("the API server is ready", async () => (await fetch(`${API}/readyz`)).ok);
  // Busy cores must cost neither a lease nor the node.
  const common = { kubeconfig, "leader-elect": false, "secure-port": 0 };
  startDaemon(["kube-scheduler"], common);
  startDaemon(["kube-controller-manager"], {
    ...common,
    "node-monitor-grace-period": "1h",
    "root-ca-file": CERTIFICATE,
    "flex-volume-plugin-dir": "/run/volume-plugins",
  });
}

async function startNode(): Promise<void> {
  const oomScoreAdj = Number(readFileSync("/proc/self/oom_score_adj", "utf8"));
  const config = writeConfig("kubelet.json", {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    containerRuntimeEndpoint: `unix://${CONTAINERD_SOCKET}`,
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: "AlwaysAllow" },
    clusterDNS: [NODE_ADDRESS],
    clusterDomain: "cluster.local",
    resolvConf: "",
    failCgroupV1: false,
    failSwapOn: false,
    protectKernelDefaults: true,
    makeIPTablesUtilChains: false,
    oomScoreAdj,
    maxOpenFiles: Number(await shell("ulimit -Hn")),
    volumePluginDir: "/run/volume-plugins",
    // No registry could bring back an image that a full disk has cost.
    imageGCHighThresholdPercent: 100,
    evictionHard: { "memory.available": "100Mi" },
  });
  startDaemon(["kubelet"], { config, kubeconfig, "node-ip": NODE_ADDRESS });
  await until("the node has registered", () => askApi("GET", `/api/v1/nodes/${NODE_NAME}`));
  startDaemon(["kube-proxy"], {
    kubeconfig,
    "proxy-mode": "nftables",
    "cluster-cidr": POD_RANGE,
    "oom-score-adj": oomScoreAdj,
    // With zeros, it leaves the kernel's settings alone.
    "conntrack-max-per-core": 0,
    "conntrack-tcp-timeout-established": "0s",
    "conntrack-tcp-timeout-close-wait": "0s",
  });
  // As with kubeadm, DNS gives the old address of a replaced pod for up to 30 s.
  const zones = `cluster.local {
      kubernetes {
        kubeconfig "${kubeconfig}"
        ttl 30
      }
      cache 30
    }
    . {
      template ANY ANY {
        rcode NXDOMAIN
      }
    }`;
  startDaemon(["coredns"], { conf: writeConfig("Corefile", zones) });
  await shell(`kubectl wait --for condition=Ready node/${NODE_NAME} --timeout 5m`);
}

/** Creates local volumes, which get a pod's `fsGroup` as the disks of a cloud do. */
async function createVolumes(): Promise<void> {
  const annotations = { "storageclass.kubernetes.io/is-default-class": "true" };
  await askApi("POST", "/apis/storage.k8s.io/v1/storageclasses", {
    metadata: { name: "local", annotations },
    provisioner: "kubernetes.io/no-provisioner",
    volumeBindingMode: "WaitForFirstConsumer",
  });
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "Exists" }];
  for (let number = 0; number < VOLUME_COUNT; number++) {
    const path = `/var/lib/volumes/${number}`;
    mkdirSync(join(path, "lost+found"), { recursive: true });
    await askApi("POST", "/api/v1/persistentvolumes", {
      metadata: { name: `volume-${number}` },
      spec: {
        storageClassName: "local",
        capacity: { storage: "1Ti" },
        accessModes: ["ReadWriteOnce"],
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      },
    });
  }
}

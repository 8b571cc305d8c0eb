// What a restored node takes from a copy of production's configuration.
import { expect, test } from "vitest";
import { type RestorePurpose, restoredNodeOverrides } from "#cli/backup/restored-settings";
import { loadConfiguration } from "#platform/config/index";

const PRODUCTION = `
node-name = "stet-1"
base-dir = "/var/lib/stet"
roles = ["http-ingress"]
bind-address = "10.0.0.1:5122"
advertised-address = "https://stet-1:5122"
allow-bootstrap = false
tracing-endpoint = "http://collector:4317"
metadata-client.address = ["https://stet-2:5122"]
ingress.bind-address = "10.0.0.1:80"
admin = { bind-port = 9000, advertised-admin-endpoint = "https://admin", require-tls = true }
tls = { mode = "require", cert-file = "node.crt", key-file = "node.key" }
encryption.master-key-file = "master.key"
backup = { destination = "s3://backups/live", continuous = true, aws-region = "eu-west-1" }
worker.snapshots = { destination = "s3://snapshots/live", restore-partitions = 3 }
`;

const origin = { location: "s3://backups/live/1", name: "one", time: "2026-01-31T13:05:00.250Z" };

function configure(purpose: RestorePurpose, wishes = {}) {
  return loadConfiguration({
    ...restoredNodeOverrides({ purpose, origin, isPaused: true, overrides: wishes }),
    configFile: "stet.toml",
    readFile: () => PRODUCTION,
    environment: { RESTATE_INGRESS__BIND_IP: "0.0.0.0", STET_JOIN_TOKEN: "secret" },
    hostName: "here",
  });
}

const RESTORE = {
  restore: "paused",
  restoreFrom: origin.location,
  restoreBackup: "one",
  restoreAtMs: Date.parse(origin.time),
  restorePartitions: undefined,
};

test.each(["drill", "count"] as const)("a %s shares nothing with production", (purpose) => {
  const listener = { host: "127.0.0.1", port: 0, advertisedAddress: undefined };

  const { configuration, omitted } = configure(purpose, { "base-dir": "drill" });

  expect(configuration).toMatchObject({
    node: { baseFolder: "drill", seedAddresses: [], autoProvision: true, listener },
    ingress: { listener },
    admin: { listener, requiresTls: false },
    tls: { mode: "off", joinToken: undefined },
    tracing: { endpoint: undefined },
    backup: { destination: undefined, awsRegion: "eu-west-1" },
    snapshots: { ...RESTORE, destination: undefined },
    encryption: { masterKeyFile: "master.key" },
  });
  expect(configuration.node.roles).toContain("worker");
  expect(omitted).toEqual(expect.arrayContaining(["metadata-client.addresses", "base-dir"]));
});

test("a replacement has the folder, ports and destination of production, and joins no cluster", () => {
  expect(configure("replace").configuration).toMatchObject({
    node: { baseFolder: "/var/lib/stet", seedAddresses: [], listener: { port: 5122 } },
    ingress: { listener: { host: "10.0.0.1", port: 80 } },
    tls: { mode: "require", joinToken: undefined },
    backup: { destination: "s3://backups/live" },
    snapshots: RESTORE,
  });
});

import { expect, test } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { NodeOptions } from "#node/options";
import {
  findProtectionError,
  findUnauthenticatedPorts,
  protectionOptionsOf,
  reportUnauthenticatedIngress,
  warnOfUnauthenticatedPorts,
} from "#node/ports/open-ports";
import { loadConfiguration } from "#platform/config/index";

/** The configuration of a node that `stet access` has given a certificate, or of an open one. */
function configure(flags: Record<string, unknown>, hasCertificate = false, production = true) {
  return loadConfiguration({
    environment: {},
    hostName: "box",
    flags,
    production,
    hasFile: (path) => hasCertificate && path === "stet-data/box.access/node.crt",
    readFile: () => "",
  }).configuration;
}

test("a port is open if other machines reach it and need no proof", () => {
  expect(findUnauthenticatedPorts(configure({}), false)).toEqual(["node", "admin", "ingress"]);
  expect(findUnauthenticatedPorts(configure({}), true)).toEqual(["node", "ingress"]);
  expect(findUnauthenticatedPorts(configure({ "bind-ip": "127.0.0.1" }), false)).toEqual([]);
  expect(findUnauthenticatedPorts(configure({ "listen-mode": "unix" }), false)).toEqual([]);
  expect(
    findUnauthenticatedPorts(configure({ "bind-ip": "::1", "admin.bind-ip": "::" }), false),
  ).toEqual(["admin"]);
  expect(findUnauthenticatedPorts(configure({}, true), true)).toEqual(["ingress"]);
});

test("a host name that starts like a loopback address leaves the port open", () => {
  const flags = { "bind-ip": "127.0.0.1", "admin.bind-address": "127.example.com:9070" };
  expect(findUnauthenticatedPorts(configure(flags), false)).toEqual(["admin"]);
});

test("an open node tells once who can do what, and a protected one nothing", () => {
  const report = (flags: Record<string, unknown>, isProtected: boolean) => {
    const lines: string[] = [];
    const logger = { warn: (line: string) => void lines.push(line) };
    const options = { configuration: configure(flags, isProtected), logger } as NodeOptions;
    warnOfUnauthenticatedPorts(options, { tokens: { isProtected }, authenticators: [] } as never);
    return lines;
  };
  expect(report({}, false)).toEqual([
    "Every machine that reaches this node can change the cluster (port 5122), read and change " +
      'everything (port 9070), call handlers (port 8080). "stet access init" protects it',
  ]);
  expect(report({ "bind-ip": "127.0.0.1" }, false)).toEqual([]);
  expect(report({}, true)).toEqual([]);
});

test.each([
  [{}, true, [{ detail: "port 8080" }]],
  [{}, false, []],
  [{ "ingress.require-token": true }, true, []],
  [{ "ingress.require-token": false }, true, []],
  [{ "ingress.bind-ip": "127.0.0.1" }, true, []],
])("with %j and a closed admin port (%s), the open ingress is %j", (flags, isClosed, expected) => {
  const found: unknown[] = [];
  const replace = (_: string, findings: readonly unknown[]) => void found.push(...findings);
  const conditions = { ...NOOP_CONDITIONS, replace };
  reportUnauthenticatedIngress({ configuration: configure(flags), conditions }, isClosed);
  expect(found).toEqual(expected);
});

test("require-protection needs TLS with certificates, or ports for this machine only", () => {
  const refuse = (flags: Record<string, unknown>, hasCertificate = false) =>
    findProtectionError(configure({ "require-protection": true, ...flags }, hasCertificate, false));
  expect(refuse({})).toContain("port 5122 and 9070");
  expect(refuse({ "bind-ip": "127.0.0.1" })).toBeUndefined();
  expect(refuse({ "admin.bind-ip": "127.0.0.1" })).toContain("port 5122 of");

  // Nothing has to be set with a certificate of `stet access`, and nothing undone.
  expect(refuse({}, true)).toBeUndefined();
  expect(refuse({ "tls.mode": "prefer" }, true)).toContain("5122 and 9070");
  expect(refuse({ "admin.require-tls": "false" }, true)).toContain("9070");
  expect(refuse({ "tls.require-client-auth": "false" }, true)).toContain("5122");
});

test("require-protection takes the defaults of --production", () => {
  const required = configure({ "require-protection": "true" }, true, false);
  const { tls, ...others } = configure({}, true, true);

  expect(required).toEqual({ ...others, tls: { ...tls, isProtectionRequired: true } });
  expect(protectionOptionsOf(required, false).isProduction).toBe(true);
});

test("--production refuses no node, and closes a node with a certificate as it always has", () => {
  const [open, closed] = [configure({}), configure({}, true)];

  expect([findProtectionError(open), protectionOptionsOf(open, true).isProduction]).toEqual([
    undefined,
    false,
  ]);
  expect(protectionOptionsOf(closed, true).isProduction).toBe(true);
  expect(closed.tls).toMatchObject({ mode: "require", requiresCertificate: true });
  expect(closed.admin.requiresTls).toBe(true);
  expect(open.invoker.forbiddenAddresses).toEqual(closed.invoker.forbiddenAddresses);
  expect(open.invoker.forbiddenAddresses).not.toEqual([]);
});

test("while other nodes lack a certificate, only require-protection refuses plain text", () => {
  const modeOf = (flags: Record<string, unknown>) => {
    const given = { environment: {}, hostName: "box", flags, production: true };
    return loadConfiguration({ ...given, hasFile: () => true, readFile: () => "" }).values.tls.mode;
  };

  expect([modeOf({}), modeOf({ "require-protection": true })]).toEqual(["prefer", "require"]);
});

test.each([
  [{}, false],
  [{ "auto-provision": true }, true],
  [{ "metadata-client.addresses": "https://other:5122" }, undefined],
  [{ "worker.snapshots.restore": "new-cluster" }, undefined],
])("with a certificate of its cluster and %j, auto-provision is %s", (flags, expected) => {
  expect(configure(flags, true, false).node.autoProvision).toBe(expected);
});

test("without --production, a node with such a certificate takes TLS and plain text", () => {
  const { tls, admin } = configure({}, true, false);
  expect([tls.mode, tls.requiresCertificate, admin.requiresTls]).toEqual(["prefer", false, false]);
  expect(tls.caFiles).toEqual(["stet-data/box.access/ca.crt"]);
  expect(configure({}, false, false).tls.mode).toBe("off");
  expect(configure({ "tls.mode": "off" }, true, false).tls.mode).toBe("off");
});

import { Socket } from "node:net";
import { type PeerCertificate, TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { ALL_ROUTES } from "#api/admin/index";
import { NODE_RPC_SERVICES } from "#base/service-table";
import { ROLE_NAMES } from "#core/model/security/role-names";
import { NODE_PORT_PAGE_OPERATIONS } from "#security/permissions/node-pages";
import { mayUseOperation } from "#security/permissions/roles";
import { createClientNameReader } from "#security/tls/person-names";
import { createCertificateHolderFinder } from "#security/tls/tool-roles";
import { createPeerClassifier, SERVER_AUTH_OID } from "#security/tls/trust";

const allowedNames = { nodes: ["*"], tools: [] };

/** A connection whose handshake has accepted a certificate with this subject. */
function showing(subject: object | undefined, purposes: string[] = []): TLSSocket {
  const connection = new TLSSocket(new Socket());
  onTestFinished(() => void connection.destroy());
  const certificate = subject && { subject, ext_key_usage: purposes, raw: Buffer.of(1) };
  const getPeerCertificate = () => (certificate ?? null) as PeerCertificate;
  return Object.assign(connection, { authorized: true, getPeerCertificate });
}

test.each([
  [{ CN: "ada" }, [], ["admin"], true],
  [{ CN: "ada", OU: "reader" }, [], ["admin"], true],
  [
    { CN: "ada", OU: ["stet-role:reader", "stet-role:deployer"] },
    [],
    ["reader", "deployer"],
    false,
  ],
  [{ CN: "ada", OU: "stet-role:auditor" }, [], [], false],
  [{ CN: "ada", OU: "stet-role:reader" }, [SERVER_AUTH_OID], ["reader"], false],
  [{ CN: "prometheus" }, [], ["metrics"], false],
  [{ CN: "prometheus", OU: "stet-role:reader" }, [], ["reader"], false],
  [{ CN: "prometheus" }, [SERVER_AUTH_OID], ["admin"], true],
  [{ CN: "stet-1" }, [SERVER_AUTH_OID], ["admin"], false],
  [undefined, [], [], false],
])("the certificate of %j for %j has the roles %j", (subject, purposes, roles, lacksRole) => {
  const findHolder = createCertificateHolderFinder({
    allowedNames,
    toolRoles: { "prom*": "metrics" },
  });
  expect(findHolder(showing(subject, purposes))).toMatchObject({ roles, lacksRole });
});

// Unless asked, OpenSSL and cert-manager issue certificates that are for servers, too.
test.each([
  ["prometheus.internal", ["prometheus.internal"], ["metrics"], false],
  ["prometheus.internal", ["prom*.internal"], ["admin"], true],
  ["prometheus.internal", [], ["admin"], true],
  ["stet-1.internal", ["prometheus.internal", "*"], ["admin"], false],
])("among nodes, %s with the tools %j has the roles %j", (CN, tools, roles, lacksRole) => {
  const findHolder = createCertificateHolderFinder({
    allowedNames: { nodes: ["*.internal"], tools },
    toolRoles: { "prometheus.*": "metrics", "*.internal": "metrics" },
  });
  expect(findHolder(showing({ CN }, [SERVER_AUTH_OID]))).toMatchObject({ roles, lacksRole });
});

test("each role may call the same services on the node port as on the admin port", () => {
  const pairs = ALL_ROUTES.flatMap(({ operation }) => {
    const service = NODE_RPC_SERVICES.get(operation.name);
    return service === undefined ? [] : [[service, operation] as const];
  });
  expect(pairs.length).toBeGreaterThan(30);
  for (const role of ROLE_NAMES) {
    const allowed = (side: 0 | 1) =>
      pairs.filter((pair) => mayUseOperation([role], pair[side])).map(([{ name }]) => name);
    expect(allowed(0), role).toEqual(allowed(1));
  }
  expect(mayUseOperation(["metrics"], NODE_PORT_PAGE_OPERATIONS["/metrics"])).toBe(true);
});

test("on the admin port, a name gives no role that its certificate does not carry", () => {
  const namesIn = createClientNameReader(createPeerClassifier(allowedNames), { "*": "operator" });
  const namesWith = (role: string) => namesIn(showing({ CN: "ada", OU: `stet-role:${role}` }));
  expect(["metrics", "operator", "admin"].map(namesWith)).toEqual([undefined, ["ada"], ["ada"]]);
});

test("a resumed session without a certificate gets no role, not even that of *", () => {
  const namesIn = createClientNameReader(createPeerClassifier(allowedNames), { "*": "operator" });
  const resumed = Object.assign(showing(undefined), { getPeerCertificate: () => ({}) });
  expect(namesIn(resumed)).toBeUndefined();
});

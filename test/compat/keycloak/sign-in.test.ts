// A node and its commands with a real Keycloak, set up as the manual says. Needs the built server.
import { writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import { type Keycloak, signIn, startKeycloak } from "./server.ts";

/** Dots make the path to its roles ambiguous. */
const STET = "stet.example.com";
const SECRET = "a secret: with+signs/-._~%";
const PASSWORD = "password";
const DEVICES = { "oauth2.device.authorization.grant.enabled": "true" };

const mapper = (kind: string, config: object) => ({
  name: kind,
  protocol: "openid-connect",
  protocolMapper: `oidc-${kind}-mapper`,
  config,
});
const GROUPS = mapper("group-membership", {
  "claim.name": "groups",
  "full.path": "true",
  "id.token.claim": "true",
});
const forPeople = (clientId: string, attributes = {}) => ({
  clientId,
  secret: SECRET,
  redirectUris: ["http://127.0.0.1/stet/access/callback"],
  protocolMappers: [GROUPS],
  attributes,
});
const program = (clientId: string) => ({ clientId, secret: SECRET, serviceAccountsEnabled: true });
const person = (username: string, group: string) => ({
  username,
  firstName: username,
  lastName: "Example",
  email: `${username}@example.com`,
  emailVerified: true,
  enabled: true,
  groups: [group],
  credentials: [{ type: "password", value: PASSWORD }],
});
const account = (client: string, clientRoles: object) => ({
  username: `service-account-${client}`,
  serviceAccountClientId: client,
  enabled: true,
  clientRoles,
});
const REALM = {
  realm: "main",
  enabled: true,
  groups: [{ name: "platform" }, { name: "visitors" }],
  roles: { client: { [STET]: [{ name: "deploy" }], shop: [{ name: "deploy" }] } },
  clients: [
    forPeople(STET, DEVICES),
    forPeople("no-codes"),
    ...["ci", "shop", "shop-ci"].map(program),
  ],
  users: [
    person("ada", "/platform"),
    person("eve", "/visitors"),
    account("ci", { [STET]: ["deploy"] }),
    account("shop-ci", { shop: ["deploy"] }),
  ],
};

let keycloak: Keycloak;
let node: NodeProcess;
let folder: string;

beforeAll(async () => {
  keycloak = await startKeycloak(REALM);
  folder = await mkdtemp(join(tmpdir(), "stet-sign-in-"));
  const section = (name: string, ...lines: string[]) =>
    [`[identity-providers.${name}]`, `issuer = "${keycloak.issuer}"`, ...lines].join("\n");
  const people = [`client-secret = "${SECRET}"`, 'roles = { "/platform" = "admin" }'];
  const programs = [
    `role-claim = "resource_access.${STET}.roles"`,
    'roles = { deploy = "deployer" }',
  ];
  const sections = [
    section("basic", `client-id = "${STET}"`, ...people),
    section("post", `client-id = "${STET}"`, 'client-auth-method = "post"', ...people),
    section("no-codes", 'client-id = "no-codes"', ...people),
    section("programs", `audiences = ["${STET}"]`, 'name-claim = "azp"', ...programs),
  ];
  writeFileSync(join(folder, "stet.toml"), sections.join("\n"));
  node = await NodeProcess.start({ folder, flags: ["--config-file", join(folder, "stet.toml")] });
});

afterAll(async () => {
  await node?.dispose();
  await keycloak?.stop();
  await rm(folder, { recursive: true, force: true });
});

function stet(...words: readonly string[]): StetProcess {
  const environment = { RESTATE_ADMIN_URL: node.admin, RESTATE_CLI_CONFIG_HOME: folder };
  return new StetProcess(words, { environment });
}

async function outputOf(command: StetProcess): Promise<string> {
  await command.whenEnded();
  return command.output;
}

async function login(name: string, words: string): Promise<string> {
  const command = stet("login", "--provider", ...words.split(" "));
  await command.whenSaid(keycloak.issuer);
  await signIn(/http:\S+/.exec(command.errors)?.[0] ?? "", name, PASSWORD);
  return outputOf(command);
}

async function tokenOf(client: string): Promise<string> {
  const form = { grant_type: "client_credentials", client_id: client, client_secret: SECRET };
  const request = { method: "POST", body: new URLSearchParams(form) };
  const answer = await fetch(`${keycloak.issuer}/protocol/openid-connect/token`, request);
  const { access_token: token } = (await answer.json()) as { access_token: string };
  return `--auth-token=${token}`;
}

test.each([
  ["basic", "on any device"],
  ["basic --browser", "on this machine"],
  ["post", "on any device"],
  ["no-codes", "unauthorized_client"],
])("a person signs in with --provider %s", async (words, note) => {
  const output = await login("ada", words);

  expect(output).toContain(note);
  expect(output).toContain("You are ada@example.com, with admin");
  expect(await stet("deployments", "list").whenEnded()).toBe(0);
});

test("a person without a role is told their groups", async () => {
  expect(await login("eve", "basic --browser")).toContain('says groups: "/visitors"');
});

test("a program gets the role that it has at this client, and not that at another", async () => {
  const [own, other] = await Promise.all([tokenOf("ci"), tokenOf("shop-ci")]);

  expect(await stet("deployments", "list", own).whenEnded()).toBe(0);
  expect(await stet("audit", "list", own).whenEnded()).toBe(6);
  expect(await outputOf(stet("deployments", "list", other))).toContain('says aud: "shop"');
});

import { expect, test } from "vitest";
import { revealedJson } from "#base/secret";
import { dumpConfiguration, loadConfiguration } from "../../../src/config/index.ts";

const FILE = `
[identity-providers.company]
issuer = "https://login.example.com"
client-id = "stet"
roles = { "acme/Shop.*" = "deployer" }
`;

function load(file: string, environment: Readonly<Record<string, string>> = {}) {
  return loadConfiguration({
    configFile: "stet.toml",
    environment,
    hostName: "host",
    readFile: () => file,
  });
}

test("a secret comes from the environment, and is in no dump", () => {
  const { configuration, values } = load(FILE, {
    STET_IDENTITY_PROVIDERS__COMPANY__CLIENT_SECRET: "s3cret",
  });

  expect(JSON.parse(revealedJson(configuration.identityProviders))).toMatchObject([
    {
      name: "company",
      title: "company",
      audiences: ["stet"],
      clientSecret: "s3cret",
      roles: { "acme/Shop.*": "deployer" },
    },
  ]);
  const dumped = dumpConfiguration(values);
  expect(dumped).not.toContain("s3cret");
  expect(load(dumped).configuration.identityProviders).toMatchObject([
    { issuer: "https://login.example.com", roles: { "acme/Shop.*": "deployer" } },
  ]);
});

test.each([
  ['issuer = "https://a"\nclient-id = "b"\nclient-ids = "c"', /Unknown key .*did you mean/],
  ['client-id = "b"', 'company.issuer": must be set'],
  ['issuer = "https://a"', "tokens for other services must not work here"],
  ['issuer = "http://login.example.com"\nclient-id = "b"', "Expected an https:// address"],
  ['issuer = "https://a"\nclient-id = "b"\nroles = { a = "boss" }', "reader, operator"],
])("%j is refused with what to do", (settings, problem) => {
  expect(() => load(`[identity-providers.company]\n${settings}`)).toThrow(problem);
});

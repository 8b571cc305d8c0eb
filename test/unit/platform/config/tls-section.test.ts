import { expect, test } from "vitest";
import { loadConfiguration } from "#platform/config/index";

test("certificates of strangers prove nothing: their issuers have to be named", () => {
  const flags = {
    "tls.mode": "require",
    "tls.cert-file": "node.crt",
    "tls.key-file": "node.key",
    "tls.require-client-auth": "true",
    "tls.allowed-subject-names": "*",
  };
  const load = (more: object) =>
    loadConfiguration({
      environment: {},
      hostName: "box",
      flags: { ...flags, ...more },
      readFile: () => "",
    });
  expect(() => load({})).toThrow(/tls\.ca-files.*must not be empty/);
  expect(load({ "tls.ca-files": "ca.crt" }).configuration.tls.caFiles).toEqual(["ca.crt"]);
});

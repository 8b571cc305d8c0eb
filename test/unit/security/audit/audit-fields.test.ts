import { expect, test } from "vitest";
import {
  connectionAuditDetails,
  formatFilterForAudit,
  kafkaAuditDetails,
} from "#api/admin/route-audit-details";
import { Secret } from "#base/secret";
import { printAuditFields } from "#security/audit/audit-fields";
import { auditEventJson } from "#security/audit/entry";
import { toolAuditFields } from "#security/audit/tool-audit-fields";

test("facts become a target and details", () => {
  const facts = { target: ["Shop", undefined, ["a", "b"], 2], keys: ["", "x*"], none: null };

  expect(printAuditFields({ ...facts, public: false })).toEqual({
    target: "Shop/a b/2",
    details: { keys: '"" x*', public: "false" },
  });
});

test("an entry stays small, and says what it leaves out", () => {
  const long = Array.from({ length: 1_000 }, () => "x".repeat(1_000));
  const many = Object.fromEntries(long.map((_, at) => [`fact${at}`, long]));
  const operation = { port: "admin", name: "a", access: "change" } as const;
  const facts = printAuditFields({ ...many, target: [long, long] });

  const text = auditEventJson(
    { operation, identity: undefined, address: undefined, ...facts },
    0,
    1,
  );

  expect(text.length).toBeLessThan(10_000);
  expect(facts.details?.["fact0"]).toMatch(/^x+… and 999 more$/);
});

test("a request of a tool gives only what its service has named, and only plain values", () => {
  const request = { name: "nodes", version: { secret: 1 }, base64: "secret" };

  expect(printAuditFields(toolAuditFields("metadata.put", request))).toEqual({ target: "nodes" });
});

test("addresses come without their credentials", () => {
  const uri = "https://shop.example:8443/v2?code=secret";
  const properties = { "bootstrap.servers": "a:1, me:secret@b:2", "sasl.password": "secret" };

  expect([
    printAuditFields(
      connectionAuditDetails({ uri, additional_headers: [["x-key", new Secret("secret")]] }),
    ).details,
    printAuditFields(kafkaAuditDetails(properties)).details,
  ]).toEqual([
    { to: "https://shop.example:8443/v2", headers: "x-key" },
    { to: "a:1 b:2", properties: "bootstrap.servers sasl.password" },
  ]);
});

test("an entry says that a role is assumed, and not which one", () => {
  const arn = "arn:aws:lambda:us-east-1:123456789012:function:shop:1";
  const detailsOf = (role: string) =>
    printAuditFields(connectionAuditDetails({ arn, assume_role_arn: role })).details;

  expect(detailsOf("arn:aws:iam::123456789012:role/invoker")).toEqual({
    to: arn,
    assume_role_arn: "***",
  });
  expect(detailsOf("")).toEqual({ to: arn });
});

test("a filter keeps its names, and not what it looks for in payloads", () => {
  const show = "failed -service:Shop* since:1h tries:>3 contains:4711 error:secret secret";

  expect(formatFilterForAudit(show)).toBe(
    "failed -service:Shop* since:3600s tries:>=4 contains:? error:? text:?",
  );
});

test("an entry about a deployment names the audience and the account of its ID tokens", () => {
  const token = { audience: "https://shop.test", impersonate_service_account: "a@shop.test" };
  const fields = connectionAuditDetails({ uri: "https://a.test", auth: { GoogleIdToken: token } });

  expect(printAuditFields(fields).details).toMatchObject({
    gcp_audience: "https://shop.test",
    gcp_service_account: "a@shop.test",
  });
});

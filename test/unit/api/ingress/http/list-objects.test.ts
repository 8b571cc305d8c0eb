import { expect, test } from "vitest";
import { HIDDEN, ingressFor, SIGNED } from "../guards/support.ts";

test.each([
  ["caller", undefined, { value: SIGNED }],
  ["caller", { services: ["Obj"] }, { value: HIDDEN }],
  ["caller", { keys: ["a"] }, 403],
  ["end-user", undefined, { value: HIDDEN }],
  ["end-user", { keys: ["a", ""] }, { value: HIDDEN, keys: ["a"] }],
  ["end-user", { keys: [""] }, 403],
  ["end-user", { keys: ["a"], scopes: ["acme"] }, 403],
])("the list of the role %s with the limits %j is %j", async (role, limits, expected) => {
  const list = async (_: string, range: object) => ({ ...range, value: SIGNED });
  const objects = { isPublic: () => true, lists: { list } };
  const { ingress } = ingressFor({ roles: [role], limits }, { objects });

  const { status, text } = await ingress.send("GET", "/stet.objects/Obj");

  expect(status === 200 ? JSON.parse(text) : status).toEqual(expected);
});

import { expect, test } from "vitest";
import { ingressFor } from "../../api/ingress/guards/support.ts";

const ADA = { roles: ["end-user"], user: "ada", limits: { scopes: [""], keys: ["a", ""] } };

test.each([
  ["a user", ADA, ["ada"], true],
  ["a whole tenant", { roles: ["end-user"] }, [], true],
  ["a backend", {}, ["bob"], false],
])("only Stet or a backend names the user in a call of %s", async (_, client, names, isOwned) => {
  const { ingress } = ingressFor(client);

  await ingress.send("POST", "/Echo/echo", { headers: ["stet-user", "bob", "other", "kept"] });

  const { headers, idempotencyKey } = ingress.partitions.lastInvocation;
  expect(headers.flatMap(([name, value]) => (name === "stet-user" ? [value] : []))).toEqual(names);
  expect(headers).toContainEqual(["other", "kept"]);
  expect(idempotencyKey?.startsWith("end-user:")).toBe(isOwned);
});

test.each([
  ["/Obj/b/key", ADA, [], /The call of Obj has no scope and the key 'b'$/],
  ["/Obj//key", ADA, [], /the key ''$/],
  ["/restate/scope/beta/call/Echo/echo", ADA, [], /The call of Echo has the scope beta$/],
  ["/Obj/b/key", { limits: { keys: ["a"] } }, [], /token: key a$/],
  ["/Echo/echo", ADA, ["stet-priority", "1", "a", "b"], /no priority/],
  [
    "/restate/scope/a/call/Echo/echo",
    { roles: ["end-user"] },
    ["x-restate-limit-key", "k"],
    /no limit key/,
  ],
])(
  "a call of %s beyond its token is refused and reported (%#)",
  async (path, client, headers, text) => {
    const { ingress, refusals } = ingressFor(client);

    expect((await ingress.send("POST", path, { headers })).message).toMatch(text);
    expect(refusals).toEqual(["ROLE_INSUFFICIENT"]);
  },
);

test("a backend with the empty pattern reaches the object with the empty key", async () => {
  const { ingress } = ingressFor({ limits: ADA.limits });

  expect((await ingress.send("POST", "/Obj//key")).status).toBe(200);
});

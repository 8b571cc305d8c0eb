import { expect, test, vi } from "vitest";
import { type ParsedStreamRequest, StreamAuthorizer } from "#api/ingress/streams/stream-access";
import { STREAM_OPERATIONS } from "#security/permissions/ingress-operations";
import { stub } from "../../../stub.ts";
import { ingressFor, SIGNED } from "../guards/support.ts";
import { LOCAL_CLIENT } from "../support.ts";

async function admit(client: object, query = "") {
  const { authorizer } = ingressFor(client);
  const signingKeys = { verify: () => ({ kind: "end-user" }) };
  const headers = query === "" ? ["authorization", `Bearer ${SIGNED}`] : [];
  const request = stub<ParsedStreamRequest>({
    exchange: { method: "GET", headers, connection: LOCAL_CLIENT },
    target: { address: { scope: "acme", name: "chat" }, query },
    operation: STREAM_OPERATIONS.read,
  });
  const answer = vi.fn();
  await new StreamAuthorizer(stub({ authorizer, signingKeys }), stub({})).admit(request, answer);
  return answer.mock.lastCall?.[0];
}

test.each([
  [{}, false],
  [{ limits: { scopes: ["acme"] } }, true],
  [{ roles: ["end-user"] }, true],
])("a stream hides signed tokens from the client %j: %s", async (client, hidesTokens) => {
  expect(await admit(client)).toMatchObject({ hidesTokens, caller: { name: "shop" } });
});

test("an end user's token opens no stream of another tenant, and none from a URL", async () => {
  const user = { roles: ["end-user"] };

  await expect(admit({ ...user, limits: { scopes: ["beta"] } })).rejects.toThrow("outside");
  await expect(admit(user, `token=${SIGNED}`)).rejects.toThrow("goes in the header");
});

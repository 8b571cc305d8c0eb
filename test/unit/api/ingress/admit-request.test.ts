import { expect, test } from "vitest";
import { ServerError } from "#core/errors/index";
import { ingressFor } from "./guards/support.ts";

test.each([
  ["UNAUTHENTICATED", "Bearer"],
  ["SIGNED_TOKEN_INVALID", "Bearer"],
  ["ROLE_INSUFFICIENT", undefined],
] as const)("a refusal with %s has the challenge %s", async (code, challenge) => {
  const admit = () => Promise.reject(new ServerError(code, "no"));
  const { ingress } = ingressFor({}, { authorizer: { admit } });

  const { headers, message } = await ingress.send("POST", "/Echo/echo");

  expect([message, headers.get("www-authenticate")]).toEqual(["no", challenge]);
});

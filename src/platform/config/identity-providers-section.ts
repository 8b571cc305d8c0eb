import { z } from "zod";
import { isLoopback } from "#base/loopback";
import { choice, duration, settingCodec, text, textList } from "./leaf.ts";
import { roleRulesSetting } from "./role-rules-leaf.ts";
import { secret } from "./secret-leaf.ts";
import { ValueError } from "./value-error.ts";

/**
 * The codec for an identity provider's URL. It requires HTTPS except on loopback, since otherwise a
 * man in the middle could replace the keys.
 */
function issuerAddress(): ReturnType<typeof settingCodec<string>> {
  const accepted = "an https:// address; http:// only on this machine";
  return settingCodec(accepted, (value) => {
    const { protocol, hostname } = URL.parse(String(value)) ?? {};
    const isSafe = protocol === "https:" || (protocol === "http:" && isLoopback(hostname ?? ""));
    if (typeof value === "string" && isSafe) return value;
    throw new ValueError(accepted, value);
  });
}

/**
 * A table of claims and their accepted values. Unlike header names, claim names are case-sensitive.
 */
function valuesByClaim(): ReturnType<
  typeof settingCodec<Readonly<Record<string, readonly string[]>>>
> {
  const accepted = "a table of claims, each with a value or a list of values";
  const isValue = (value: unknown) => ["string", "number", "boolean"].includes(typeof value);
  return settingCodec(accepted, (table) => {
    const isTable = typeof table === "object" && table !== null && !Array.isArray(table);
    const claims = Object.entries(isTable ? table : {}).map(
      ([name, value]) => [name, [value].flat()] as const,
    );
    if (!isTable || !claims.every(([, values]) => values.length > 0 && values.every(isValue))) {
      throw new ValueError(accepted, table);
    }
    return Object.fromEntries(claims.map(([name, values]) => [name, values.map(String)]));
  });
}

const identityProvider = z
  .strictObject({
    title: text()
      .optional()
      .describe(
        'What people call it: the console shows "Sign in with …". When unset, it is the name in ' +
          "the key. That is company here, and can be any of small letters, digits and dashes: " +
          "there may be several providers.",
      ),
    issuer: issuerAddress()
      .optional()
      .describe("Address of the provider (OpenID Connect), exactly as its tokens have it in iss."),
    audiences: textList("names")
      .optional()
      .describe(
        "For whom the tokens of programs have to be issued: one of these names has to be in aud. " +
          "When unset, it is client-id.",
      ),
    "audience-claim": text()
      .optional()
      .describe(
        "The claim that has one of the audiences in tokens without aud, such as client_id for " +
          "Amazon Cognito. When unset, such tokens are refused. A token with aud is " +
          "always judged by aud.",
      ),
    "required-claims": valuesByClaim()
      .optional()
      .describe(
        'What people and programs need to get any role, such as { hd = "example.com" } for ' +
          "Google. Each claim needs its value, or one of a list of values.",
      ),
    "client-id": text()
      .optional()
      .describe("What the provider calls this cluster; people can sign in when it is set."),
    "client-secret": secret()
      .optional()
      .describe("Secret of the cluster at the provider; best set as a variable."),
    "client-secret-file": text().optional().describe("File that contains this secret, instead."),
    "client-auth-method": choice(["basic", "post"])
      .optional()
      .describe(
        "How the cluster sends this secret: in a header (basic), or in the body (post). When " +
          "unset, it is basic if the provider offers that.",
      ),
    scopes: textList("names")
      .optional()
      .describe(
        "What the cluster asks the provider for when people sign in: openid, profile and email " +
          "when unset, and always openid. Some providers tell groups only with a scope of " +
          "their own.",
      ),
    "session-lifetime": duration({ min: 60_000, max: 30 * 86_400_000 })
      .optional()
      .describe(
        "How long people stay signed in, with the roles that they have then: 12h when unset.",
      ),
    "name-claim": text()
      .optional()
      .describe(
        "The claim that names people and programs in the log: email when unset. If the token " +
          "lacks it, sub counts, and then the id of the client.",
      ),
    "role-claim": text()
      .optional()
      .describe(
        "The claim that decides about the role: groups when unset; with dots for one inside of " +
          "another, such as realm_access.roles. It may hold one value, a list, or an object with " +
          "the values as its keys.",
      ),
    roles: roleRulesSetting()
      .optional()
      .describe(
        'The role for each value of that claim, such as { ops = "operator" }. * stands for any ' +
          "text. Nobody else gets in. A role can have limits (services, scopes, keys), in which " +
          '{1} is the text of the first *: { "team-*" = { role = "operator", scopes = ["{1}"] } }.',
      ),
  })
  .refine(({ issuer }) => issuer !== undefined, { path: ["issuer"], error: "must be set" })
  .refine((provider) => provider.audiences?.length || provider["client-id"] !== undefined, {
    path: ["client-id"],
    error: "must be set, or audiences: tokens for other services must not work here",
  });

/**
 * The `[identity-providers.NAME]` sections: OIDC providers that authenticate clients, under any
 * name.
 */
export const identityProvidersSection = z
  .record(
    z.string().regex(/^[a-z0-9-]{1,40}$/, "The name needs small letters, digits and dashes"),
    identityProvider,
  )
  .default({});

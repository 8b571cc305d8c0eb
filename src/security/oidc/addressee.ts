/** Whether a token is from a provider, and for this cluster. */
import { ServerError } from "#core/errors/index";
import { type Claims, describeClaim, valuesOf } from "./claims.ts";
import type { ProviderSettings } from "./provider-settings.ts";

/** For whom a token has to be issued. */
export type Addressee = Pick<ProviderSettings, "audiences" | "audienceClaim">;

/** Providers differ in whether their address ends with one, and people do not see it. */
export function withoutSlash(issuer: string): string {
  return issuer.replace(/\/$/, "");
}

/** What tokens of an issuer may have in `iss`: some of Google's lack the scheme. */
export function spellingsOf(issuer: string): string[] {
  return [issuer, issuer.replace(/^https?:\/\//, "")];
}

export function isFrom({ iss }: Claims, issuer: string): boolean {
  return typeof iss === "string" && spellingsOf(withoutSlash(issuer)).includes(withoutSlash(iss));
}

export function isFor(claims: Claims, addressee: Addressee): boolean {
  const path = audienceClaimOf(claims, addressee);
  // Only texts count in `aud`, as the standard says.
  const given = path === "aud" ? [claims["aud"]].flat() : valuesOf(claims, path);
  return addressee.audiences.some((each) => given.includes(each));
}

export function forOthers(claims: Claims, addressee: Addressee, title: string): ServerError {
  const path = audienceClaimOf(claims, addressee);
  const text = `This token is not for ${addressee.audiences.join(" or ")}`;
  const advice =
    path === "aud" && claims["aud"] === undefined
      ? ". If another claim names the application, such as client_id, set audience-claim"
      : "";
  const said = describeClaim(claims, path);
  return new ServerError("TOKEN_FOR_OTHERS", `${text}. ${title} says ${said}${advice}`);
}

/** A token with `aud` is for those that it names there, whichever client has asked for it. */
function audienceClaimOf(claims: Claims, { audienceClaim = "aud" }: Addressee): string {
  return claims["aud"] === undefined ? audienceClaim : "aud";
}

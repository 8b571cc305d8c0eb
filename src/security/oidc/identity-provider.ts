import { createLocalJWKSet, errors, type JWTPayload, type JWTVerifyGetKey, jwtVerify } from "jose";
import type { AuthorizationServer } from "oauth4webapi";
import type { Clock } from "#base/clock";
import type { Conditions } from "#core/conditions/condition-table";
import { ServerError } from "#core/errors/index";
import {
  type AudienceSettings,
  isForAudience,
  issuerSpellingsOf,
  withoutTrailingSlash,
  wrongAudienceError,
} from "./audience.ts";
import { describeClaim, quoteClaimValue } from "./claims.ts";
import type { ProviderFetch } from "./provider-fetch.ts";
import type { ProviderSettings } from "./provider-settings.ts";

export interface IdentityProviderOptions {
  readonly settings: ProviderSettings;
  readonly fetch: ProviderFetch;
  readonly clock: Clock;
  readonly conditions: Conditions;
}

/** A provider's discovery document and signing keys. */
export interface ProviderMetadata {
  readonly server: AuthorizationServer;
  readonly keys: SigningKeys;
  readonly readAtMs: number;
}

/**
 * A provider's signing keys. Each change creates a new object, which invalidates the tokens that
 * were cached under the old keys.
 */
interface SigningKeys {
  readonly text: string;
  readonly find: JWTVerifyGetKey;
  readonly algorithms: readonly string[];
}

const FRESH_MS = 10 * 60_000;
/** While the provider is down, its last keys stay valid for this long. */
const KEPT_MS = 24 * 3_600_000;
/**
 * The pause after a refresh that found no new keys, since anyone can trigger refreshes by sending
 * tokens with unknown keys.
 */
const PAUSE_MS = 5_000;
/** The tolerated clock skew between machines. */
export const CLOCK_SKEW_SECONDS = 60;
const UNREADABLE = "IDENTITY_PROVIDER_SILENT";
/**
 * Matches `none` and the shared-secret algorithms, which do not prove that the provider signed a
 * token.
 */
const SHARED = /^(none$|HS)/;
/**
 * The valid values of `typ` in the header of ID tokens and access tokens (RFC 7515, 7519 and 9068).
 */
const TYPES = /^(application\/)?((at\+)?jwt|jose|jws)$/i;

/** Caches and refreshes the signing keys of an identity provider, and verifies its tokens. */
export class IdentityProvider {
  readonly settings: ProviderSettings;
  readonly #options: IdentityProviderOptions;
  #metadata: ProviderMetadata | undefined;
  /** The reason why the last refresh failed. */
  #failure: string | undefined;
  #refreshing: Promise<void> | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: IdentityProviderOptions) {
    this.settings = options.settings;
    this.#options = options;
  }

  /** Returns the current keys. Starts a background refresh if they are missing or stale. */
  presentKeys(): SigningKeys | undefined {
    if (this.#ageMs() > FRESH_MS) void this.#refresh();
    return this.#ageMs() > KEPT_MS ? undefined : this.#metadata?.keys;
  }

  /**
   * Returns the provider's discovery document and keys, and fetches them first if no usable ones
   * are cached.
   * @throws ServerError `PROVIDER_UNAVAILABLE`
   */
  async metadata(): Promise<ProviderMetadata> {
    if (this.presentKeys() === undefined) await this.#refresh();
    if (this.presentKeys() === undefined || this.#metadata === undefined) throw this.#unavailable();
    return this.#metadata;
  }

  /**
   * Verifies that the provider signed a token for this cluster, and returns its claims.
   *
   * @throws ServerError `PROVIDER_UNAVAILABLE`, or one of `TOKEN_…`
   */
  async verify(token: string, audience: AudienceSettings = this.settings): Promise<JWTPayload> {
    try {
      return await this.#verifyWith(await this.metadata(), token, audience);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw this.#refusal(error, audience);
    }
    await this.#refresh();
    if (this.#failure !== undefined) throw this.#unavailable();
    try {
      return await this.#verifyWith(await this.metadata(), token, audience);
    } catch (error) {
      throw this.#refusal(error, audience);
    }
  }

  async #verifyWith(
    { server, keys }: ProviderMetadata,
    token: string,
    audience: AudienceSettings,
  ): Promise<JWTPayload> {
    const { payload, protectedHeader } = await jwtVerify(token, keys.find, {
      issuer: issuerSpellingsOf(server.issuer),
      algorithms: [...keys.algorithms],
      requiredClaims: ["exp"],
      clockTolerance: CLOCK_SKEW_SECONDS,
      currentDate: new Date(this.#options.clock.nowMs()),
    });
    if (!isForAudience(payload, audience))
      throw wrongAudienceError(payload, audience, this.settings.title);
    // A logout token has the same issuer and audience, and must not authenticate a caller.
    if (payload["events"] !== undefined) {
      throw new errors.JWTInvalid("it has the claim events, so it only tells of an event");
    }
    const typ = protectedHeader.typ ?? "JWT";
    if (!TYPES.test(typ)) {
      throw new errors.JWTInvalid(
        `its header has typ: ${quoteClaimValue(typ)}, and not JWT or at+jwt`,
      );
    }
    return payload;
  }

  #refusal(error: unknown, audience: AudienceSettings): ServerError {
    if (error instanceof ServerError) return error;
    const { title } = this.settings;
    const options = { cause: error };
    if (error instanceof errors.JWTExpired) {
      // If an expired token also has the wrong audience, report that instead, since renewing the
      // token would not help.
      if (!isForAudience(error.payload, audience))
        return wrongAudienceError(error.payload, audience, title);
      const endedAt = new Date(Number(error.payload.exp) * 1_000).toISOString();
      return new ServerError("TOKEN_EXPIRED", `This token of ${title} expired at ${endedAt}`);
    }
    if (error instanceof errors.JWTClaimValidationFailed) {
      const { claim, payload, reason } = error;
      const seconds = Math.round(Number(payload.nbf) - this.#options.clock.nowMs() / 1_000);
      const isEarly = claim === "nbf" && reason === "check_failed";
      const why = isEarly ? `that is in ${seconds} s, so check the clocks` : error.message;
      const said = describeClaim(payload, claim);
      const text = `This token is not valid. ${title} says ${said}: ${why}`;
      return new ServerError("TOKEN_INVALID", text, options);
    }
    const reason = error instanceof errors.JOSEError ? error.message : "it cannot be read";
    return new ServerError("TOKEN_INVALID", `This is no token of ${title}: ${reason}`, options);
  }

  #unavailable(): ServerError {
    const { title, issuer } = this.settings;
    const reason = this.#failure ?? "it was asked a moment ago";
    const text = `The keys of ${title} cannot be read from ${issuer}: ${reason}`;
    return new ServerError("PROVIDER_UNAVAILABLE", text);
  }

  #ageMs(): number {
    return (
      this.#options.clock.monotonicMs() - (this.#metadata?.readAtMs ?? Number.NEGATIVE_INFINITY)
    );
  }

  /** Refreshes the provider's metadata and keys. Concurrent callers share one refresh. */
  #refresh(): Promise<void> {
    const { clock, conditions } = this.#options;
    const setting = `identity-providers.${this.settings.name}`;
    if (this.#refreshing !== undefined) return this.#refreshing;
    if (clock.monotonicMs() < this.#pausedUntilMs) return Promise.resolve();
    const before = this.#metadata?.keys;
    this.#refreshing = this.#read()
      .then((metadata) => {
        this.#metadata = metadata;
        this.#failure = undefined;
        conditions.clear(UNREADABLE, { setting });
      })
      .catch((error: Error) => {
        this.#failure = error.message;
        conditions.report(UNREADABLE, { setting, detail: error.message });
      })
      .finally(() => {
        this.#refreshing = undefined;
        if (this.#metadata?.keys === before) this.#pausedUntilMs = clock.monotonicMs() + PAUSE_MS;
      });
    return this.#refreshing;
  }

  async #readText(url: string): Promise<string> {
    // Without TLS, anyone in between could replace the keys.
    if (this.settings.issuer.startsWith("https:") && !url.startsWith("https:")) {
      throw new Error(`it names an address without TLS: ${url}`);
    }
    const answer = await this.#options.fetch(url);
    if (answer.status === 200) return answer.text();
    throw new Error(`${url} answers with the status ${answer.status}`);
  }

  async #read(): Promise<ProviderMetadata> {
    const { clock } = this.#options;
    const issuer = withoutTrailingSlash(this.settings.issuer);
    const about = await this.#readText(`${issuer}/.well-known/openid-configuration`);
    const server = JSON.parse(about) as AuthorizationServer;
    if (withoutTrailingSlash(String(server.issuer)) !== issuer) {
      // Entra ID returns an issuer with this placeholder for its multi-tenant endpoints `common`
      // and `organizations`, at which users of any company can sign in.
      const isShared = String(server.issuer).includes("{tenantid}");
      const advice = isShared ? "that, with the id of your tenant in it" : "that";
      throw new Error(`it calls itself ${server.issuer}: set issuer to ${advice}`);
    }
    const text = await this.#readText(String(server.jwks_uri));
    const supported = server["id_token_signing_alg_values_supported"] as readonly string[];
    const algorithms = (supported ?? ["RS256"]).filter((each) => !SHARED.test(each));
    const known = this.#metadata?.keys;
    const keys =
      known?.text === text && known.algorithms.join() === algorithms.join()
        ? known
        : { text, find: createLocalJWKSet(JSON.parse(text)), algorithms };
    return { server, keys, readAtMs: clock.monotonicMs() };
  }
}

import {
  CredentialCache,
  type CredentialDependencies,
  type CredentialProvider,
  readTextFile,
} from "#platform/aws/index";
import { type IdToken, mintIdToken } from "#platform/google/id-tokens";
import { IdTokenTransport, type Transport } from "#runtime/invoker/index";
import type { GoogleAuthSettings } from "#runtime/schema/index";
import type { NodeOptions } from "../options.ts";

/** The most Google ID tokens that are cached. Beyond that, the whole cache is cleared. */
const TOKENS_MAX = 1_000;

/**
 * Creates the transports that send Google ID tokens. Attempts, discovery and replay checks share
 * one token for each audience and service account.
 */
export class IdTokenTransportFactory {
  readonly #host: CredentialDependencies;
  readonly #tokens = new Map<string, CredentialProvider<IdToken>>();

  constructor({ world, logger, environment = {}, mayAskInstance }: NodeOptions) {
    const { clock } = world;
    this.#host = { environment, mayAskInstance, logger, clock, readFile: readTextFile };
  }

  wrap(inner: Transport, settings: GoogleAuthSettings): Transport {
    const { audience, serviceAccount = "" } = settings;
    const key = `${serviceAccount} ${audience}`;
    let tokens = this.#tokens.get(key);
    if (tokens === undefined) {
      if (this.#tokens.size >= TOKENS_MAX) this.#tokens.clear();
      tokens = new CredentialCache(() => mintIdToken(settings, this.#host), this.#host, "Google");
      this.#tokens.set(key, tokens);
    }
    return new IdTokenTransport(inner, tokens, audience);
  }
}

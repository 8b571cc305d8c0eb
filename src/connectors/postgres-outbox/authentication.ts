/** Enforces `channel_binding` and `require_auth`, which `pg` does not. */
import pg from "pg";
import { invalidSubscriptionError } from "#connectors/subscriptions/sink";

const SCRAM = "scram-sha-256";
const METHODS = ["none", "password", "md5", SCRAM, "gss", "sspi", "oauth"];

export interface AuthenticationRules {
  /** The allowed methods, by their names in `require_auth`. */
  readonly methods: readonly string[];
  readonly needsBinding: boolean;
}

/**
 * Returns the authentication methods that a value of `require_auth` allows.
 * @throws ServerError
 */
export function parseAuthMethods(requireAuth = ""): readonly string[] {
  if (requireAuth === "") return METHODS;
  const items = requireAuth.split(",");
  if (items.every((item) => METHODS.includes(item))) return items;
  if (items.every((item) => item.startsWith("!") && METHODS.includes(item.slice(1)))) {
    return METHODS.filter((method) => !items.includes(`!${method}`));
  }
  throw invalidSubscriptionError(
    `require_auth must list some of ${METHODS.join(", ")}, either all or none of them after a "!"`,
  );
}

/**
 * Returns a client class that sends neither a password nor a statement to a server that breaks the
 * rules.
 */
export function authEnforcingClientClass(
  rules: AuthenticationRules,
  usesTls: boolean,
): typeof pg.Client {
  const refusalOf = (method: string, isBound = false): Error | undefined => {
    const demand = method === "none" ? "asks for no password" : `asks for the method ${method}`;
    if (!rules.methods.includes(method)) {
      return new Error(`the server ${demand}, which require_auth does not allow`);
    }
    if (isBound || !rules.needsBinding) return undefined;
    const what = usesTls ? `the server ${demand} without binding` : "the connection has no TLS";
    return new Error(`channel_binding=require needs SCRAM over TLS, but ${what}`);
  };
  class StrictClient extends pg.Client {
    /**
     * Connects, and checks each authentication request of the server. Only the callback form is
     * supported, which is what a `pg` pool uses.
     */
    override connect(done?: (error: never, client: never) => void): never {
      const { connection } = this;
      // The error to report if the server ends authentication at this point.
      let unfinished = refusalOf("none");
      let refusal: Error | undefined;
      // These listeners run before the listeners of `pg`, which send the password.
      const begin = (method: string, isBound = false) => {
        refusal ??= refusalOf(method, isBound);
        if (refusal !== undefined) connection.stream.destroy(refusal);
        unfinished = method === SCRAM ? new Error("the server has not finished SCRAM") : undefined;
      };
      connection.on("authenticationCleartextPassword", () => begin("password"));
      connection.on("authenticationMD5Password", () => begin("md5"));
      connection.on("authenticationSASL", ({ mechanisms }: { mechanisms: string[] }) =>
        begin(SCRAM, usesTls && mechanisms.includes("SCRAM-SHA-256-PLUS")),
      );
      connection.on("authenticationSASLFinal", () => {
        unfinished = undefined;
      });
      let isDone = false;
      return super.connect((error: Error | null) => {
        if (isDone) return;
        isDone = true;
        const problem = refusal ?? error ?? unfinished;
        if (problem !== undefined) connection.stream.destroy();
        done?.(problem as never, this as never);
      }) as never;
    }
  }
  return StrictClient;
}

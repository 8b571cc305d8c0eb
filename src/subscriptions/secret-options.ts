/** Options that no answer shows, and that are stored encrypted where the cluster has keys. */
import type { Options } from "./source.ts";

const SECRET_NAME = /password|passphrase|secret|token|jaas|credential|key$|key[._]pem$/i;

/** Stands for a secret in answers. */
export const HIDDEN = "***";

/** The options with each secret value changed. */
export function mapSecrets(options: Options, change: (value: string) => string): Options {
  return Object.fromEntries(
    Object.entries(options).map(([name, value]) => [
      name,
      SECRET_NAME.test(name) ? change(value) : value,
    ]),
  );
}

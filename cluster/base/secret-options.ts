/** Options that no answer shows, and that are stored encrypted where the cluster has keys. */

type Options = Readonly<Record<string, string>>;

const SECRET_NAMES = [
  /pass(word|phrase)|secret|token|credential|\bkey(store)?\b|key(_pem)?$/i,
  // Kafka's settings that contain a user or a whole login.
  /jaas|user(name|\.info)|bearer\.config/i,
];

/** Stands for a secret in answers. */
export const HIDDEN = "***";

/** The options with each secret value changed. */
export function mapSecrets(
  options: Options,
  change: (value: string, name: string) => string,
): Options {
  return Object.fromEntries(
    Object.entries(options).map(([name, value]) => [
      name,
      SECRET_NAMES.some((names) => names.test(name)) ? change(value, name) : value,
    ]),
  );
}

export function maskSecrets(options: Options): Options {
  return mapSecrets(options, () => HIDDEN);
}

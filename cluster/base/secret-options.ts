/**
 * Handles the secret values, such as passwords, among the options of Kafka clusters and
 * subscriptions.
 */
import { SECRET_MASK, Secret } from "./secret.ts";

type Options = Readonly<Record<string, string>>;

/** Options whose secret values stay wrapped in `Secret` until a client needs them. */
export type OptionsWithSecrets = Readonly<Record<string, string | Secret>>;

const SECRET_NAMES = [
  /pass(word|phrase)|secret|token|credential|\bkey(store)?\b|key(_pem)?$/i,
  // Kafka settings whose value contains a user name or complete login credentials.
  /jaas|user(name|\.info)|bearer\.config/i,
];

/** Returns a copy of the options in which `change` has replaced each secret value. */
export function mapSecretOptions<Value, Changed>(
  options: Readonly<Record<string, Value>>,
  change: (value: Value, name: string) => Changed,
): Readonly<Record<string, Value | Changed>> {
  return Object.fromEntries(
    Object.entries(options).map(([name, value]) => [
      name,
      SECRET_NAMES.some((names) => names.test(name)) ? change(value, name) : value,
    ]),
  );
}

export function wrapSecretOptions(options: OptionsWithSecrets): OptionsWithSecrets {
  return mapSecretOptions(options, (value) =>
    typeof value === "string" ? new Secret(value) : value,
  );
}

export function revealSecretOptions(options: OptionsWithSecrets): Options {
  return Object.fromEntries(
    Object.entries(options).map(([name, value]) => [
      name,
      typeof value === "string" ? value : value.reveal(),
    ]),
  );
}

export function maskSecretOptions(options: OptionsWithSecrets): Options {
  return revealSecretOptions(mapSecretOptions(options, () => SECRET_MASK));
}

/**
 * Returns a copy of the options with `change` applied to each `Secret`. Used when the options are
 * stored in a metadata document.
 */
export function mapWrappedSecretOptions(
  options: OptionsWithSecrets,
  change: (secret: Secret) => Secret,
): OptionsWithSecrets {
  return mapSecretOptions(options, (value) => change(value as Secret));
}

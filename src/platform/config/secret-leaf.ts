/**
 * Codecs for settings that are or contain secrets. Their values print as `***`, in `--dump-config`
 * and everywhere else, and no error quotes them.
 */
import { maskAddress, SECRET_MASK, Secret } from "#base/secret";
import {
  describeAcceptedValues,
  type SettingCodec,
  settingCodec,
  text,
  textList,
  textMap,
} from "./leaf.ts";
import { ValueError } from "./value-error.ts";

/** A password, a token or a key. */
export function secret(): SettingCodec<Secret> {
  return guarded(text(), (value) => new Secret(value), String);
}

/** The default header of requests to deployments. Its value is not a secret. */
export const CLUSTER_NAME_HEADER = "x-restate-cluster-name";

/**
 * A table of headers. Any header but the cluster name may hold credentials, so its value is masked.
 */
export function secretHeaders(): SettingCodec<Readonly<Record<string, Secret>>> {
  return guarded(
    textMap(),
    (headers) =>
      mapValues(
        headers,
        (value, name) => new Secret(value, name === CLUSTER_NAME_HEADER ? value : SECRET_MASK),
      ),
    (headers) => mapValues(headers, (value) => `${value}`),
  );
}

/** An address whose user, password and query are masked when it is printed. */
export function secretAddress(address: SettingCodec<string> = text()): SettingCodec<Secret> {
  // Mask everything up to the last `@`: users omit a proxy's scheme, and leave slashes in passwords
  // unescaped.
  const mask = (value: string) =>
    maskAddress(value.replace(/^([\w+.-]+:\/\/)?.*@/s, `$1${SECRET_MASK}@`));
  return guarded(address, (value) => new Secret(value, mask(value)), String);
}

/** A command line. Its arguments may contain a token, so only the program is printed. */
export function secretCommand(): SettingCodec<readonly Secret[]> {
  return guarded(
    textList("words"),
    (words) => words.map((word, index) => new Secret(word, index === 0 ? word : SECRET_MASK)),
    (words) => words.map(String),
  );
}

function guarded<Plain, Guarded>(
  plain: SettingCodec<Plain>,
  guard: (value: Plain) => Guarded,
  print: (value: Guarded) => unknown,
): SettingCodec<Guarded> {
  const accepted = describeAcceptedValues(plain);
  const parse = (value: unknown): Guarded => {
    const parsed = plain.safeParse(value);
    if (!parsed.success) throw new ValueError(accepted, value === "" ? value : SECRET_MASK);
    return guard(parsed.data);
  };
  return settingCodec(accepted, parse, print);
}

function mapValues<From, To>(
  table: Readonly<Record<string, From>>,
  change: (value: From, name: string) => To,
): Record<string, To> {
  return Object.fromEntries(
    Object.entries(table).map(([name, value]) => [name, change(value, name)]),
  );
}

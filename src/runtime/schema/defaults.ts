import type {
  ConfiguredOptions,
  ServiceOptionCaps,
  ServiceOptions,
  SettingValue,
} from "#core/model/index";
import type { RetryPolicy } from "./types.ts";

/**
 * The defaults and upper limits from the server configuration. The defaults apply where a manifest
 * sets no value.
 */
export interface SchemaDefaults extends ConfiguredOptions {
  readonly retryPolicy: RetryPolicy;
  readonly maxima: SchemaMaxima;
}

/** Upper limits for the values that manifests and operators may set. Undefined means unlimited. */
export interface SchemaMaxima extends ServiceOptionCaps {
  readonly retryMaxAttempts: number | undefined;
}

/** Returns the value of a setting, capped at its upper limit. */
export function capSettingAtMaximum<Value extends SettingValue | undefined>(
  value: Value,
  key: keyof ServiceOptions,
  maxima: ServiceOptionCaps,
): Value {
  const max = (maxima as Readonly<Record<string, number | undefined>>)[key];
  return typeof value === "number" && max !== undefined && value > max ? (max as Value) : value;
}

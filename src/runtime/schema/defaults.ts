import type {
  ConfiguredOptions,
  OptionMaxima,
  ServiceOptions,
  SettingValue,
} from "#core/model/index";
import type { RetryPolicy } from "./types.ts";

/** Values of the server configuration that apply where a manifest says nothing, and its limits. */
export interface SchemaDefaults extends ConfiguredOptions {
  readonly retryPolicy: RetryPolicy;
  readonly maxima: SchemaMaxima;
}

/** Upper limits of what manifests and operators may ask for; undefined is unlimited. */
export interface SchemaMaxima extends OptionMaxima {
  readonly retryMaxAttempts: number | undefined;
}

/** A value of a setting, or the upper limit if that is less. */
export function limited<Value extends SettingValue | undefined>(
  value: Value,
  key: keyof ServiceOptions,
  maxima: OptionMaxima,
): Value {
  const max = (maxima as Readonly<Record<string, number | undefined>>)[key];
  return typeof value === "number" && max !== undefined && value > max ? (max as Value) : value;
}

/** The type of a value that has been recorded as JSON and read back. */

// biome-ignore lint/complexity/noBannedTypes: JSON drops every kind of function
type Callable = Function;
type Collection = ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | ArrayBufferView;
type Converted<Json = unknown> = { toJSON(...parameters: never[]): Json };

/** Includes `true` if JSON changes a part of the type, up to five members deep. */
type Changes<T, Depth extends unknown[] = []> = T extends Callable | Collection | Converted
  ? true
  : Depth["length"] extends 5
    ? false
    : T extends readonly (infer Item)[]
      ? Changes<Item, [...Depth, 0]>
      : T extends object
        ? { [Name in keyof T]-?: Changes<T[Name], [...Depth, 0]> }[keyof T]
        : false;

/** A use of one of these members does not compile. */
type Lost<Name extends PropertyKey> = { readonly [Each in Name]: never };

type AsJson<T> = T extends Callable
  ? never
  : T extends Converted<infer Json>
    ? Json & Lost<Exclude<keyof T, keyof Json>>
    : T extends Collection
      ? Lost<keyof T>
      : T extends object
        ? { [Name in keyof T]: Recorded<T[Name]> }
        : T;

/**
 * A `Date` comes back as a text, and a `Map` or an instance of a class without its methods. The
 * type says so, but still includes `T`, so that code which only passes such a value on compiles.
 */
export type Recorded<T> = (true extends Changes<T> ? AsJson<T> : unknown) & T;

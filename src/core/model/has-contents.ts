import type { Failure } from "./failure.ts";

/** Deep enough for every record and row; it ends the search in types that contain themselves. */
type Deepest = 8;

type ContentsIn<T, Depth extends readonly unknown[]> = Depth["length"] extends Deepest
  ? never
  : T extends Uint8Array | Failure
    ? true
    : T extends string | number | bigint | boolean
      ? never
      : T extends (...parameters: never[]) => infer Inner
        ? ContentsIn<Inner, [...Depth, 0]>
        : T extends ReadonlyMap<unknown, infer Inner> | readonly (infer Inner)[]
          ? ContentsIn<Inner, [...Depth, 0]>
          : T extends object
            ? { [Key in keyof T]-?: ContentsIn<T[Key], [...Depth, 0]> }[keyof T]
            : never;

/**
 * `Then` if bytes or a failure are anywhere in a type, or in what its functions return, and `Else`
 * otherwise. Tables use it so that a row cannot claim to have no contents of users when it has.
 */
export type IfContents<T, Then, Else> = [ContentsIn<T, []>] extends [never] ? Else : Then;

import type { Failure } from "../failure.ts";

/**
 * The depth at which the type check stops. It covers every log record and row type, and keeps
 * recursive types from looping.
 */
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
 * A conditional type: `Then` if `T` may hold user data (bytes or a failure, at any depth or in a
 * function's result), and `Else` otherwise. It stops a table from declaring such a row type free of
 * user data.
 */
export type IfHasUserContents<T, Then, Else> = [ContentsIn<T, []>] extends [never] ? Else : Then;

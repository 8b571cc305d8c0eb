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
 * Resolves to `Then` if a type contains bytes or a failure anywhere, including in the results of
 * its functions, and to `Else` otherwise. Tables use it so that a row type cannot be declared free
 * of user contents when it has some.
 */
export type IfHasUserContents<T, Then, Else> = [ContentsIn<T, []>] extends [never] ? Else : Then;

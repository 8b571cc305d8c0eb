/**
 * The type of a result that has been recorded as JSON and read back. A `Date` comes back as a text,
 * so a call of its methods must not compile. Code that revives it or passes it on still has to.
 */
import type { Needs } from "./metadata.ts";

type Remedy = Needs<"a real date: a step records this one as text, so write new Date(value)">;

type DateMethods = {
  readonly [Name in Exclude<keyof Date, keyof string>]: Date[Name] extends (
    ...parameters: infer Parameters
  ) => infer Result
    ? (this: Remedy, ...parameters: Parameters) => Result
    : never;
};

/** It counts as a `Date` everywhere but in a call of a method. */
type DateText = string &
  DateMethods &
  Pick<Date, typeof Symbol.toPrimitive> & { valueOf(): number };

/** A mapped type would drop the private members of a class, so such a type stays as it is. */
type IsPlain<T> = { [Name in keyof T]: T[Name] } extends T ? true : false;

/** Includes `true` if the type has a `Date`, up to five members deep. */
type HasDate<T, Depth extends unknown[] = []> = 0 extends 1 & T
  ? false
  : T extends Date
    ? true
    : Depth["length"] extends 5
      ? false
      : T extends readonly (infer Item)[]
        ? HasDate<Item, [...Depth, 0]>
        : T extends object
          ? IsPlain<T> & { [Name in keyof T]-?: HasDate<T[Name], [...Depth, 0]> }[keyof T]
          : false;

export type Recorded<T> = T extends Date
  ? T | DateText
  : true extends HasDate<T>
    ? { [Name in keyof T]: Recorded<T[Name]> }
    : T;

/**
 * Selects the signature of a step that returns `Recorded`. A type parameter selects the other one,
 * since the compiler could not tell that its result still fits.
 */
export type NameIfDated<T> = unknown extends T ? string : true extends HasDate<T> ? string : never;

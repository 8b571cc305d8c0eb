/** Types that check paths into JSON values, such as `{$.order.id}`, against the values' types. */

type Scalar = string | number | boolean;

/**
 * The steps from a value to each of its parts of the type `Leaf`, such as `.items[0].sku`. It stops
 * after five steps, since types may be recursive. A value of unknown type has every path.
 */
type Steps<Value, Leaf, Length = never, Depth extends 0[] = []> = unknown extends Value
  ? string
  : Value extends Leaf
    ? ""
    : Depth["length"] extends 5
      ? never
      : Value extends readonly (infer Item)[]
        ? (Length & string) | `[${number}]${Steps<Item, Leaf, Length, [...Depth, 0]>}`
        : Value extends object
          ? {
              [Name in keyof Value & string]: `${Member<Name>}${Steps<
                Value[Name],
                Leaf,
                Length,
                [...Depth, 0]
              >}`;
            }[keyof Value & string]
          : never;

type Member<Name extends string> = Name extends `${string}${" " | "." | "="}${string}`
  ? `["${Name}"]`
  : `.${Name}`;

/** A value of a call: a part of its input, its scope, its object's key, or a header. */
export type Field<Input> =
  `{$${Steps<Input, Scalar>}}` | "{scope}" | "{key}" | `{header.${string}}`;

/** A fixed amount, or the path of a number in a value. */
export type Amount<Value> = number | `{$${Steps<Value, number>}}`;

type WithoutDot<Path> = Path extends `.${infer Rest}` ? Rest : `$${Path & string}`;
type Labelled<Path extends string> = Path | `${string}=${Path}`;

/** A part of the input that lists show, such as `amount` or `order=order.id`. */
export type AboutField<Input> = unknown extends Input
  ? string
  : Labelled<WithoutDot<Steps<Input, Scalar>>>;

/** A part of the state by which objects are listed, such as `title` or `count=items.length`. */
export type IndexField<State> = unknown extends State
  ? string
  : Labelled<WithoutDot<Steps<State, Scalar, ".length">>>;

/** The values that an index has for each object. A value that is missing in the state is null. */
export type IndexValues<State, Field extends string> = {
  [Each in Field as LabelOf<Each>]: ValueAt<
    State,
    Each extends `${string}=${infer Path}` ? Path : Each
  > | null;
};

type LabelOf<Field extends string> = Field extends `${infer Label}=${string}`
  ? Label
  : Field extends `${string}.${infer Rest}`
    ? LabelOf<Rest>
    : Field extends `${infer Name}[${string}`
      ? Name
      : Field;

type ValueAt<Value, Path extends string> = Path extends `${infer First}.${infer Rest}`
  ? ValueAt<ValueAt<Value, First>, Rest>
  : Path extends keyof NonNullable<Value>
    ? Exclude<NonNullable<Value>[Path], undefined>
    : Path extends `${infer Name}[${number}]`
      ? NonNullable<ValueAt<Value, Name>> extends readonly (infer Item)[]
        ? Item
        : Scalar
      : Scalar;

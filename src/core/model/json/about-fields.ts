/**
 * Parses `stet.about`, which names the input values that identify a call to people, such as
 * `order=$.order.id, amount, items[0].sku`.
 */

/** The path of a value in the input, with its display name. */
export interface LabelledInputPath {
  readonly name: string;
  /** Member names and list indexes. */
  readonly path: readonly (string | number)[];
}

/** The metadata key under which services and handlers declare these fields. */
export const ABOUT_METADATA = "stet.about";
export const ABOUT_FIELDS_MAX = 8;
const FIELD = /^(?:([^=]{1,40})=)?\s*(?:\$(?![^.[]))?(.{0,200})$/s;
const STEP = /(?:^|\.)([^.[\]\s=]+)|\[(\d{1,6})\]|\["([^"]+)"\]/gy;

/**
 * Parses the text of `stet.about`. Returns the valid fields, at most `ABOUT_FIELDS_MAX`, and a
 * message if one is invalid or there are too many.
 */
export function parseAboutFields(text: string): {
  readonly fields: readonly LabelledInputPath[];
  readonly problem: string | undefined;
} {
  const written = text
    .split(",")
    .map((each) => each.trim())
    .filter((each) => each !== "");
  const read = written.map(readField);
  const fields = read.filter((field) => field !== undefined).slice(0, ABOUT_FIELDS_MAX);
  const wrong = written[read.indexOf(undefined)];
  const problem =
    wrong !== undefined
      ? `"${wrong}" is no field: write it like amount, order=$.order.id or item=items[0].sku`
      : written.length > ABOUT_FIELDS_MAX
        ? `at most ${ABOUT_FIELDS_MAX} fields can be named`
        : undefined;
  return { fields, problem };
}

/**
 * Parses an unnamed path, such as `$.order.id`, `amount` or `$`. Returns undefined if it is
 * invalid.
 */
export function parseValuePath(text: string): LabelledInputPath["path"] | undefined {
  return text === "" ? undefined : readSteps(text.replace(/^\$(?![^.[])/, ""));
}

function readSteps(written: string): LabelledInputPath["path"] | undefined {
  const steps = [...written.matchAll(STEP)];
  if (steps.map(([step]) => step).join("") !== written) return undefined;
  return steps.map(([, member, index, quoted]) => member ?? quoted ?? Number(index));
}

function readField(text: string): LabelledInputPath | undefined {
  const [, label, written] = FIELD.exec(text) ?? [];
  if (written === undefined) return undefined;
  const path = readSteps(written);
  if (path === undefined) return undefined;
  const name = label?.trim() ?? path.findLast((step) => typeof step === "string");
  // An empty path selects the whole input. It must be written as `$`, and needs an explicit label.
  return name && (path.length > 0 || text.endsWith("$")) ? { name, path } : undefined;
}

/**
 * The filter language for lists of invocations, shared by the console, the CLI and the server. This
 * folder is pure: it depends on neither SQL nor the console.
 */
export { findBlankWordProblem } from "./blank-words.ts";
export type {
  FilterCondition,
  FilterTerm,
  FilterTime,
  FilterWaitKind,
  InvocationSortOrder,
  PayloadField,
  TextField,
  TextPattern,
} from "./filter.ts";
export { INVOCATION_SORT_ORDERS, isPayloadField, TEXT_FIELDS } from "./filter.ts";
export { findMatchRanges } from "./find-text.ts";
export type {
  CountsByStatusQuery,
  HandlerStatsQuery,
  IndexQuery,
  InvocationIdsQuery,
  InvocationListQuery,
} from "./index-query.ts";
export { type ParsedFilter, parseFilter } from "./parse-filter.ts";
export { printFilterWord } from "./print-word.ts";
export {
  ENDED_STATES,
  INVOCATION_STATES,
  type InvocationDisplayState,
  STATE_WORDS,
  UNFINISHED_STATES,
} from "./states.ts";

/**
 * The filter language for lists of invocations, shared by the console, the CLI and the server. This
 * folder is pure: it depends on neither SQL nor the console.
 */
export type {
  FilterCondition,
  FilterTerm,
  FilterTime,
  FilterWaitKind,
  PayloadField,
  Sort,
  TextField,
  TextPattern,
} from "./filter.ts";
export { isPayloadField, SORTS, TEXT_FIELDS } from "./filter.ts";
export { findText } from "./find-text.ts";
export type {
  IndexQuery,
  InvocationGroupsQuery,
  InvocationIdsQuery,
  InvocationListQuery,
  UsualRunQuery,
} from "./index-query.ts";
export { type ParsedFilter, parseFilter } from "./parse-filter.ts";
export { printWord } from "./print-word.ts";
export { ENDED, STATE_WORDS, STATES, type State, UNFINISHED } from "./states.ts";

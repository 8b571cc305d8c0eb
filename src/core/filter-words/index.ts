/**
 * The words that lists of invocations are asked with, for pages, commands and the server.
 *
 * Pure: it knows neither SQL nor pages.
 */
export type {
  Condition,
  Moment,
  Pattern,
  PayloadField,
  Sort,
  Term,
  TextField,
  Wait,
} from "./filter.ts";
export { isPayloadField, SORTS, TEXT_FIELDS } from "./filter.ts";
export { findText } from "./find-text.ts";
export { type ParsedFilter, parseFilter } from "./parse-filter.ts";
export { printWord } from "./print-word.ts";
export type {
  GroupsQuestion,
  IdsQuestion,
  ListQuestion,
  Question,
  UsualQuestion,
} from "./question.ts";
export { ENDED, STATE_WORDS, STATES, type State, UNFINISHED } from "./states.ts";

import type { Sort, Term } from "./filter.ts";

/** What pages and commands ask of all invocations; the answer is JSON. */
export type Question =
  | SummaryQuestion
  | TrafficQuestion
  | ListQuestion
  | IdsQuestion
  | GroupsQuestion
  | UsualQuestion;

/** What is asked again and again: figures that cost much may then be some seconds old. */
interface Renewable {
  readonly isRenewal?: boolean;
  /** How long to wait for the index; until it is there, only what is in flight is known. */
  readonly patienceMs?: number | undefined;
}

/** Counts, rates and causes of trouble. */
export interface SummaryQuestion extends Renewable {
  readonly kind: "summary";
  /** Ids of deployments that were removed: who waits and has begun there may have lost its code. */
  readonly removed?: readonly string[];
}

/** Who calls which service. */
export interface TrafficQuestion extends Renewable {
  readonly kind: "traffic";
}

/** How runs of a handler usually go. */
export interface UsualQuestion {
  readonly kind: "usual";
  readonly service: string;
  readonly handler: string;
  /** The invocation that is compared with the others. */
  readonly except: string;
}

interface OperationQuestion {
  readonly terms: readonly Term[];
  /** Leaves out the calls that have taken the result of a run which also matches. */
  readonly onlyRuns?: boolean;
}

/** How many match, by what decides whether they can be changed. */
export interface GroupsQuestion extends OperationQuestion {
  readonly kind: "groups";
}

/** Which invocations to change: the oldest first, with nothing but their ids. */
export interface IdsQuestion extends OperationQuestion {
  readonly kind: "ids";
  /** `next_page` of the page before. */
  readonly after: string | undefined;
  readonly limit: number;
}

/** Which invocations to show. */
export interface ListQuestion extends Renewable {
  readonly kind: "list";
  readonly terms: readonly Term[];
  readonly sort: Sort;
  /** `next_page` of the page before. */
  readonly after: string | undefined;
  readonly limit: number;
}

/**
 * Checks whether two revisions of a service can take calls side by side, and lists their
 * differences.
 */
import { isDeepStrictEqual } from "node:util";
import { ServerError } from "#core/errors/index";
import type { ServiceRevision } from "./latest-services.ts";
import type { StoredHandler, StoredService } from "./schema-document.ts";
import { declaredScopeRule } from "./scope-rule.ts";
import { handlerFlowOf } from "./service-flow.ts";

/** The most differences or notes that one message lists. */
const NAMED_MAX = 20;

interface Difference {
  readonly text: string;
  /** The effect on calls if the release runs despite the difference. */
  readonly effect: string;
  /**
   * Whether a release with this difference is allowed, needs the option `breaking`, or is
   * impossible.
   */
  readonly severity: "none" | "breaking" | "impossible";
}

/**
 * Checks that a new deployment can share calls with the old ones, and returns notes for the
 * operator.
 *
 * @param latest the revisions that currently take all calls
 * @throws ServerError `RELEASE_INCOMPATIBLE`
 */
export function checkReleaseCompatibility(
  services: readonly StoredService[],
  latest: ReadonlyMap<string, ServiceRevision>,
  isBreakingAllowed: boolean,
): readonly string[] {
  const differences = services.flatMap((each) => compare(each, latest.get(each.name)?.service));
  const refuse = (severity: Difference["severity"], advice: string): void => {
    const found = differences.filter((each) => each.severity === severity).map(({ text }) => text);
    if (found.length === 0) return;
    const list = named(found).join("; ");
    const text = `The deployment cannot take a share of calls: ${list}. ${advice}`;
    throw new ServerError("RELEASE_INCOMPATIBLE", text);
  };
  refuse("impossible", "Register it without a share, or use a new name");
  if (!isBreakingAllowed)
    refuse("breaking", "Change that in a release of its own, or allow it with breaking");
  const notes = named(differences.map(({ text, effect }) => `${text}: ${effect}`));
  return [
    ...notes,
    ...findCrossings(services.flatMap(({ name }) => latest.get(name)?.service ?? [])),
  ];
}

/**
 * Returns notes on the services and handlers through which calls can cross between the old and the
 * new deployment: keyed services, and handlers with call groups. The old deployment's metadata
 * determines the groups.
 */
function findCrossings(shared: readonly StoredService[]): readonly string[] {
  const keyed = shared.filter(({ type }) => type !== "service").map(({ name }) => name);
  const grouped = shared.flatMap((service) =>
    service.handlers
      .filter((each) => service.type === "service" && handlerFlowOf(service, each)?.group)
      .map((each) => `${service.name}/${each.name}`),
  );
  const note = (names: readonly string[], text: string) =>
    names.length === 0 ? [] : [`${named(names).join(", ")}: ${text}`];
  return [
    ...note(keyed, "the key decides the side, so old and new code call each other"),
    ...note(grouped, "a group combines the calls of old and new code, and runs on either side"),
  ];
}

function named(texts: readonly string[]): readonly string[] {
  const moreCount = texts.length - NAMED_MAX;
  return moreCount > 0 ? [...texts.slice(0, NAMED_MAX), `and ${moreCount} more`] : texts;
}

const ONLY_NEW = "all its calls go to the new deployment, and are refused after a rollback";
const AT_PROMOTION = "the old ones hold for all calls until the promotion";

function compare(service: StoredService, old: StoredService | undefined): readonly Difference[] {
  const { name } = service;
  if (old === undefined) return [{ text: `${name} is new`, effect: ONLY_NEW, severity: "none" }];
  if (old.type !== service.type)
    return [{ text: `${name} changes its type`, effect: "", severity: "impossible" }];
  const gone = old.handlers
    .filter((handler) => !service.handlers.some((each) => each.name === handler.name))
    .map(
      (handler): Difference => ({
        text: `the new deployment lacks ${name}/${handler.name}`,
        effect: "all its calls go to the old deployment, and are refused after the promotion",
        severity: "breaking",
      }),
    );
  const changed = service.handlers.flatMap((handler) => {
    const before = old.handlers.find((each) => each.name === handler.name);
    return compareHandlers(service, handler, before);
  });
  return [
    ...gone,
    ...changed,
    ...compareConfinement(service, old),
    ...compareSettings(name, service, old),
  ];
}

/**
 * Reports a service whose new revision drops `stet.scope = "confined"`. Other settings change at
 * the promotion, but this one takes effect immediately for calls on the new deployment.
 */
function compareConfinement(own: StoredService, old: StoredService): readonly Difference[] {
  if (!declaredScopeRule(old)?.isConfined || declaredScopeRule(own)?.isConfined) return [];
  const effect = "from now on, its new side can use the streams, lists and links of other scopes";
  return [{ text: `${own.name} is no longer confined`, effect, severity: "breaking" }];
}

function compareHandlers(
  service: StoredService,
  handler: StoredHandler,
  old: StoredHandler | undefined,
): readonly Difference[] {
  const name = `${service.name}/${handler.name}`;
  if (old === undefined) {
    const changesState = service.type !== "service" && handler.type !== "shared";
    if (!changesState) return [{ text: `${name} is new`, effect: ONLY_NEW, severity: "none" }];
    const text = `${name} is new, and can change the state of keys that the old deployment serves`;
    return [{ text, effect: ONLY_NEW, severity: "breaking" }];
  }
  if (old.type !== handler.type) {
    const text = `${name} is ${handler.type}, and was ${old.type}`;
    return [{ text, effect: "", severity: "impossible" }];
  }
  const typesOf = ({ input, output }: StoredHandler) => [input?.contentType, output?.contentType];
  const [types, oldTypes] = [typesOf(handler), typesOf(old)];
  // A handler that declares no content type is compatible with any type.
  if (types.every((type, at) => (type ?? oldTypes[at]) === (oldTypes[at] ?? type)))
    return compareSettings(name, handler, old);
  return [{ text: `${name} has other content types`, effect: AT_PROMOTION, severity: "breaking" }];
}

/**
 * Reports if a service's or handler's `stet.*` metadata or visibility differ between the old and
 * the new deployment. These settings apply before a call is assigned to either, so they change only
 * at the promotion.
 */
function compareSettings(
  name: string,
  ...sides: readonly Pick<StoredService, "metadata" | "options">[]
): readonly Difference[] {
  const [own, old] = sides.map(({ metadata = {}, options }) => ({
    ...Object.fromEntries(Object.entries(metadata).filter(([key]) => key.startsWith("stet."))),
    public: options.public !== false,
  }));
  if (isDeepStrictEqual(own, old)) return [];
  const text = `${name} has other settings of access, limits, groups, scope, expiry or index`;
  return [{ text, effect: AT_PROMOTION, severity: "none" }];
}

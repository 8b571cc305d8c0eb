import { type ConditionFinding, describeConditionSubject } from "#base/conditions";
import type { Logger } from "#base/logger";
import { CONDITION_KINDS, type Conditions } from "#core/conditions/condition-table";
import type { SchemaSnapshot } from "#runtime/schema/index";

type Code = "VALUE_UNREADABLE" | "STREAM_OUTSIDE_SCOPE";

interface Reported {
  readonly code: Code;
  readonly finding: ConditionFinding;
  readonly service: string;
  /** The service's metadata, as JSON, when the notice was reported. */
  readonly metadata: string;
  /**
   * The service's contract when the notice was reported. It is compared by identity, since every
   * change of a contract creates a new object.
   */
  readonly contract: object | undefined;
}

/**
 * Reports notices about mistakes in a service's metadata that only calls reveal. A notice is
 * cleared as soon as the metadata or the contract changes, so users see whether their fix has
 * worked. The size of the registry bounds the number of notices.
 */
export class ServiceMetadataNotices {
  readonly #conditions: Conditions;
  readonly #logger: Logger;
  readonly #schema: () => SchemaSnapshot;
  readonly #reported = new Map<string, Reported>();

  constructor(conditions: Conditions, logger: Logger, schema: () => SchemaSnapshot) {
    this.#conditions = conditions;
    this.#logger = logger.child({ component: "metadata" });
    this.#schema = schema;
  }

  /**
   * Reports a notice about a mistake in a service's metadata.
   *
   * @param finding its `service` is `Service` or `Service/handler`
   */
  report(code: Code, finding: ConditionFinding & { readonly service: string }): void {
    this.#conditions.report(code, finding);
    const key = `${code} ${finding.service} ${finding.setting}`;
    if (this.#reported.has(key)) return;
    const [service = ""] = finding.service.split("/");
    const metadata = this.#metadataOf(service);
    const contract = this.#schema().contracts?.get(service);
    this.#reported.set(key, { code, finding, service, metadata, contract });
    // Also log the notice here, since `stet dev` and the test server hide the usual log lines about
    // health conditions.
    const { meaning, action } = CONDITION_KINDS[code];
    this.#logger.debug(
      `In the ${describeConditionSubject(finding)}: ${finding.detail ?? meaning}. ${action}`,
    );
  }

  /** Clears the notices of services that have changed. Called after each change of the registry. */
  review(): void {
    for (const [key, { code, finding, service, metadata, contract }] of this.#reported) {
      const hasSameContract = this.#schema().contracts?.get(service) === contract;
      if (hasSameContract && this.#metadataOf(service) === metadata) continue;
      this.#conditions.clear(code, finding);
      this.#reported.delete(key);
    }
  }

  #metadataOf(name: string): string {
    const { metadata, options, handlers = [] } = this.#schema().latestRevision(name)?.service ?? {};
    return JSON.stringify([metadata, options, handlers.map((each) => [each.name, each.metadata])]);
  }
}

import type { DeploymentUse } from "../../../admin/console/list-types.ts";
import {
  type Deployment,
  listDeployments,
  listServices,
  removeDeployment,
  type Service,
} from "../../api/services.ts";
import { getSummary } from "../../api/summary.ts";
import { livePause } from "../../frame/neighbours.ts";
import { place, to } from "../../frame/place.ts";
import { useResource } from "../../frame/resource.ts";
import { counted, shortId, visible } from "../../model/format.ts";
import { Deed } from "../../parts/deed.tsx";
import { Problem, SentenceLine } from "../../parts/sentence.tsx";
import { StateCountList } from "../../parts/state-counts.tsx";
import { Time } from "../../parts/time.tsx";
import { Register } from "./register.tsx";
import { ReplayCheck } from "./replay-check.tsx";

interface Loaded {
  readonly deployments: readonly Deployment[];
  readonly services: readonly Service[];
}

interface Used extends Loaded {
  /** Undefined if it is not known who uses which. */
  readonly uses: readonly DeploymentUse[] | undefined;
}

/** They change with registrations, and may be long. */
const EVERY_MS = 15_000;
/** The server counts runs of so many. */
const USES_MAX = 200;

async function load(signal: AbortSignal): Promise<Loaded> {
  const [deployments, services] = await Promise.all([
    listDeployments(signal),
    listServices(signal),
  ]);
  return { deployments, services };
}

/** Where handlers run, and which of these places may go. */
export function DeploymentsPage() {
  const { state, refresh } = useResource("deployments", load, () => EVERY_MS);
  const { state: summary } = useResource("summary", getSummary, livePause);
  const { value: loaded, problem } = state.value;
  if (loaded === undefined) return <Problem problem={problem} waitsFor="deployments" />;
  const { deployments: uses, indexing } = summary.value.value ?? {};
  // While the index is built, only some runs are counted.
  const value: Used = { ...loaded, uses: indexing === null ? uses : undefined };
  const { deployments } = value;
  const free = deployments.filter((each) => holdOf(each, value).isFree).length;
  const chosen = place.value.path[1];
  const shown = deployments.filter(({ id }) => chosen === undefined || id === chosen);
  return (
    <>
      <h1 class="hidden">Deployments</h1>
      <SentenceLine
        strong={
          deployments.length === 0 ? "No deployment yet" : counted(deployments.length, "deployment")
        }
        rest={free === 0 ? "." : `, ${free} of them may be removed.`}
        tone="plain"
      />
      <Problem problem={problem} />
      <Register onDone={refresh} />
      {chosen !== undefined && (
        <p>
          <a href={to(["deployments"])}>Show all {deployments.length}</a>
        </p>
      )}
      {chosen !== undefined && shown.length === 0 && (
        <p class="notice">
          <span class="mono">{visible(chosen)}</span> is not registered: it was removed, or
          replaced.{" "}
          <a href={to(["invocations"], { show: `unfinished deployment:${chosen}` })}>
            What has begun there
          </a>
        </p>
      )}
      {shown.map((deployment) => (
        <Card key={deployment.id} deployment={deployment} known={value} onChange={refresh} />
      ))}
    </>
  );
}

interface CardProps {
  readonly deployment: Deployment;
  readonly known: Used;
  readonly onChange: () => void;
}

function Card({ deployment, known, onChange }: CardProps) {
  const { id, uri, arn, assume_role_arn: role, services, sdk_version, created_at } = deployment;
  const { isFree, reason, counts } = holdOf(deployment, known);
  return (
    <section class="item">
      <header>
        <h2 class="users">{visible(uri ?? arn ?? "")}</h2>
        <a class="mono soft" href={to(["deployments", id])} title={id}>
          {shortId(id)}
        </a>
        <span class="soft">
          since <Time at={created_at} />
          {typeof sdk_version === "string" && `, ${sdk_version}`}
          {arn !== undefined && ", AWS Lambda"}
          {role !== undefined && ` with the role ${role}`}
        </span>
        <Deed
          name="Remove"
          isGrave={!isFree}
          warning={
            isFree
              ? "Nothing needs it any more."
              : "Its invocations can continue only while it answers. New calls do not use it."
          }
          run={async () => {
            await removeDeployment(id);
            onChange();
          }}
        />
      </header>
      <p>
        {reason}{" "}
        {counts !== undefined && <StateCountList counts={counts} words={`deployment:${id}`} />}
      </p>
      <p class="soft">
        {services.map(({ name, revision }, index) => (
          <span key={name}>
            {index > 0 && ", "}
            <a class="users" href={to(["services", name])}>
              {visible(name)}
            </a>
            {!isNewest(name, id, known) && ` (revision ${revision}, there is a newer one)`}
          </span>
        ))}
      </p>
      {replacesOthers(deployment, known) && (
        <ReplayCheck name="Could older runs move here?" code={{ deployment: id }} />
      )}
    </section>
  );
}

function isNewest(name: string, id: string, { services }: Loaded): boolean {
  return services.some((service) => service.name === name && service.deployment_id === id);
}

/** Whether it takes new calls of a service that another deployment has, too. */
function replacesOthers({ id, services }: Deployment, known: Loaded): boolean {
  const newest = services.map(({ name }) => name).filter((name) => isNewest(name, id, known));
  return known.deployments.some(
    (other) => other.id !== id && other.services.some(({ name }) => newest.includes(name)),
  );
}

/** What keeps a deployment in use. */
function holdOf({ id, services }: Deployment, known: Used) {
  const counts = known.uses?.find((use) => use.id === id)?.counts;
  const runs = Object.values(counts ?? {}).reduce((sum, count) => sum + count, 0);
  const newest = services.filter(({ name }) => isNewest(name, id, known)).length;
  const isCounted = counts !== undefined || (known.uses?.length ?? USES_MAX) < USES_MAX;
  const isFree = newest === 0 && runs === 0 && isCounted;
  if (isFree) return { isFree, reason: "Can be removed: nothing runs here.", counts };
  const serves = newest > 0 ? `Takes new calls of ${counted(newest, "service")}.` : "";
  const holds = newest === 0 && runs > 0 ? "Only finishes its running invocations:" : "";
  return { isFree, reason: `${serves}${holds}`, counts: runs > 0 ? counts : undefined };
}

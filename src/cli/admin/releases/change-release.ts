import type { Command } from "commander";
import type { ReleaseReply } from "#core/api-types/releases";
import { type CommandRun, mutatingCommand, withAction } from "../../command.ts";
import { OperatorError, usageError } from "../../operator/operator-error.ts";
import { reportExpiryForecasts } from "../services/service-expiry.ts";
import { chooseRelease, DEPLOYMENT_ARGUMENT, releasePath } from "./read-releases.ts";
import { type ReleaseFlags, releaseBodyOf, withReleaseFlags } from "./release-flags.ts";
import {
  describeReleaseState,
  summarizeRelease,
  warnOfUnresponsiveNodes,
} from "./release-words.ts";
import { renderRelease } from "./show-releases.ts";

const KEYS_GO_BACK =
  "Keys that go back to the old deployment keep the state that the new one has written";

export function setReleaseCommand(): Command {
  const command = mutatingCommand("set", "change the share, steps or limits of a running release");
  return withAction<ReleaseFlags>(
    withReleaseFlags(command.argument(...DEPLOYMENT_ARGUMENT)),
    async (run) => {
      const body = releaseBodyOf(run.options);
      if (body === undefined) throw usageError("Say what to change, such as --share 25%");
      const release = await chooseRelease(run, ["running"]);
      const { deployment_id: id, state } = release;
      if (state !== "running")
        throw new OperatorError(
          "RELEASE_ENDED",
          `The release of ${id} was ${summarizeRelease(release)}`,
        );
      const { percent = body.steps?.[0] ?? release.percent } = body;
      if (percent < release.percent) run.note(KEYS_GO_BACK);
      if (body.percent !== undefined && release.steps.length > 0)
        run.note("With --share, Stet takes no further steps, and does not promote");
      const changes = Object.entries(body).flatMap(([name, to]) =>
        to === undefined ? [] : [[name, `${release[name as keyof typeof body]}`, `${to}`]],
      );
      const list = () => run.table(["SETTING", "NOW", "THEN"], changes);
      const plan = { ...release, changes: body };
      if (!(await run.agreeTo(plan, list, `Change the release of ${id}?`))) return;
      const done = await run.client.call<ReleaseReply>(releasePath(id), { method: "PATCH", body });
      run.report(done, `${id} is changed: ${describeReleaseState(done)}`);
      warnOfUnresponsiveNodes(run, done);
    },
  );
}

export function promoteReleaseCommand(): Command {
  const command = mutatingCommand("promote", "send all new calls to the new deployment");
  return withAction(command.argument(...DEPLOYMENT_ARGUMENT), (run) =>
    end(run, "promote", "Promote"),
  );
}

export function rollBackReleaseCommand(): Command {
  const command = mutatingCommand("roll-back", "send no more calls to the new deployment")
    .alias("rollback")
    .argument(...DEPLOYMENT_ARGUMENT);
  return withAction(command, (run) => end(run, "roll-back", "Roll back"));
}

async function end(
  run: CommandRun,
  verb: "promote" | "roll-back",
  label: string,
): Promise<undefined> {
  const release = await chooseRelease(run, ["running"]);
  const { deployment_id: id } = release;
  const send = (query = {}) =>
    run.client.call<ReleaseReply>(`${releasePath(id)}/${verb}`, { method: "POST", query });
  const plan = await send({ dry_run: true });
  if (release.state === plan.state) {
    run.report(release, `${id} is ${summarizeRelease(release)} already: nothing changes`);
    return;
  }
  const { expiry, warning } = await reportExpiryForecasts(run, plan.expiry);
  if (verb === "roll-back") run.note(KEYS_GO_BACK);
  const prompt = `${warning}${label} ${id}?`;
  if (!(await run.agreeTo({ ...plan, expiry }, () => renderRelease(run, release), prompt))) return;
  const done = await send();
  run.report(
    { ...done, expiry },
    `${id} is ${summarizeRelease(done)}: ${describeReleaseState(done)}`,
  );
  warnOfUnresponsiveNodes(run, done);
  if (verb === "roll-back") run.note(adviceAfterRollback(id));
}

export function adviceAfterRollback(id: string): string {
  return `Invocations that have started there stay. To move them: stet releases move-back ${id}`;
}

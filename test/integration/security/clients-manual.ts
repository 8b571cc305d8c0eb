/** The code of `docs/clients.md`. */
import * as stet from "#libraries/handlers/index";
import { connect } from "#libraries/page/index";

export const report = stet.workflow({
  name: "Report",
  handlers: {
    async run(context, month: string) {
      await context.stream(`report/${context.key}`).append("started");
      return `The report for ${month}`;
    },
    progress: (context) => context.stream(`report/${context.key}`).share(),
  },
});

const client = connect();

export async function createReport(tenant: string, id: string) {
  const job = client.tenant(tenant).workflows<typeof report>("Report").get(id);
  await job.send.run("May");
  return await job.call.progress();
}

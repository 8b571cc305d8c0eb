import { expect, test } from "vitest";
import { findDeploymentAt } from "#cli/admin/replay-calls";

test.each(["http://shop:9080/v2?code=secret", "http://shop:9080/v2?***"])(
  "a replay finds the deployment that it replaces when the node shows it as %s",
  async (uri) => {
    const deployments = [
      { id: "dp_1", uri },
      { id: "dp_2", uri: "http://shop:9080/v3?***" },
    ];
    const client = { call: async () => ({ deployments }) } as never;

    expect(await findDeploymentAt(client, "http://shop:9080/v2?code=secret")).toBe("dp_1");
  },
);

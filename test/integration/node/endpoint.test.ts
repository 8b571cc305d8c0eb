import { expect, onTestFinished, test } from "vitest";
import { createNodePortHttpServer } from "#node/ports/node-endpoint";
import { nodePortServers } from "#node/ports/system-ports";
import { Listener } from "#platform/listener/listener";

test("a scraper is told why there are no metrics", async () => {
  const endpoint = createNodePortHttpServer({
    contentType: "text/plain",
    render: () => Promise.reject(new Error("a gauge has no value")),
    health: () => {
      throw new Error("not asked for");
    },
  });
  const listener = new Listener({ port: "node", servers: nodePortServers(endpoint) });
  onTestFinished(() => listener.close());
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });

  const answer = await fetch(`http://127.0.0.1:${"port" in bound ? bound.port : 0}/metrics`);
  expect(answer.status).toBe(500);
  expect(await answer.text()).toBe("This node cannot answer: a gauge has no value\n");
});

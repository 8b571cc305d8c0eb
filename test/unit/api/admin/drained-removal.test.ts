import { expect, test } from "vitest";
import type { AdminServices } from "#api/admin/admin-services";
import { bulkDeleteDeploymentsRoute, deleteDeploymentRoute } from "#api/admin/routes/deployments";
import { encodeJson } from "#base/json-bytes";
import { register } from "#fixtures/release-registry";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { SchemaRegistry } from "#runtime/schema/index";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

test.each([deleteDeploymentRoute, bulkDeleteDeploymentsRoute])(
  "$method $path keeps a drained deployment that a rollback makes active before the write",
  async ({ handle }) => {
    const documents = new MemoryDocuments();
    const open = (random: CountingRandom) =>
      SchemaRegistry.open({
        documents,
        defaults: STANDARD_SCHEMA_DEFAULTS,
        routingHeaders: [],
        clock: new FakeClock(),
        random,
        logger: SILENT_LOGGER,
      });
    const random = new CountingRandom();
    const [registry, other] = [await open(random), await open(random)];
    const old = register(registry.view().document, "old");
    await registry.changeReleases(() => register(old.document, "new").document);
    documents.beforePut = async () => {
      await other.changeReleases((now) => register(now, "old", { isForced: true }).document);
    };
    const services = {
      registry,
      schedules: () => [],
      subscriptions: { list: () => [] },
      introspection: { query: () => ({ chunks: [encodeJson({ rows: [] })] }) },
    } as unknown as AdminServices;
    const request = {
      identity: {},
      params: { deployment: old.id },
      query: { require_drained: true },
      body: { deployment_ids: [old.id], require_drained: true },
    };

    await expect(handle(request as never, services)).rejects.toThrow(`${old.id} takes new calls`);

    expect(registry.view().resolveHandler("Cart", "add")?.deploymentId).toBe(old.id);
  },
);

import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { ContractFolderPoller } from "#api/contracts/contract-folder";
import type { SetContractRequest } from "#api/contracts/index";
import type { Logger } from "#base/logger";
import { eventually } from "#fixtures/eventually";

const path = mkdtempSync(join(tmpdir(), "stet-contracts-"));
afterEach(() => rmSync(path, { recursive: true }));

test("a file that cannot be read keeps no other one from its service", async () => {
  symlinkSync(join(path, "nowhere"), join(path, "Broken.binpb"));
  writeFileSync(join(path, "Orders.binpb"), "set");
  const quiet = () => undefined;
  const set = vi.fn(({ service }: SetContractRequest) =>
    Promise.resolve({ service, protobufService: "", revision: 1 } as never),
  );
  const warn = vi.fn();
  let look = (): void => undefined;
  const after = vi.fn((_: number, next: () => void) => {
    look = next;
    return { cancel: quiet };
  });
  const logger: Logger = { error: quiet, warn, info: quiet, debug: quiet, child: () => logger };

  const folder = new ContractFolderPoller({
    path,
    contracts: { set },
    scheduler: { after },
    logger,
  });
  await eventually(() => expect(after).toHaveBeenCalledTimes(1));
  look();
  await eventually(() => expect(after).toHaveBeenCalledTimes(2));
  folder.close();

  expect(set.mock.calls.map(([{ service }]) => service)).toEqual(["Orders"]);
  expect(warn).toHaveBeenCalledTimes(1);
});

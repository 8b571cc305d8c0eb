import { expect, test } from "vitest";

import { segmentPrefix } from "#backup/backups/backup-format";
import { LISTED_OBJECTS_MAX } from "#platform/object-store/object-store";

test("a folder of the archive can be listed if each of 1,024 partitions writes to each segment", () => {
  const folderOf = (segment: number) => segmentPrefix({ chain: 1, segment }).split("/")[2];
  const segments = Array.from({ length: 1_000 }, (_, segment) => folderOf(segment));

  const objects = segments.filter((folder) => folder === folderOf(0)).length * (1_024 + 1);

  expect(objects).toBeLessThan(LISTED_OBJECTS_MAX);
});

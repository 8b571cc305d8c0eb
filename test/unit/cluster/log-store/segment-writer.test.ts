// Method: each write fills a segment of a simulated disk. The first segment has another size.
import { expect, test, vi } from "vitest";
import { segmentSequenceOf } from "../../../../cluster/log-store/segment-name.ts";
import { SegmentWriter } from "../../../../cluster/log-store/segment-writer.ts";
import { SimDisk } from "../../../simulation/sim-disk.ts";
import { countLeftTimers, surroundings } from "../fakes.ts";

async function fillSeven(spareBytes = 4_001) {
  const { world, options } = surroundings();
  const simulated = new SimDisk(world);
  simulated.faults.spareBytes = spareBytes;
  const disk = simulated.mount(world.process());
  const writer = new SegmentWriter(
    { ...options, disk, salt: 1, segmentBytes: 1_000, onDiskFull() {}, onFailure() {} },
    [],
  );
  const write = (then = (): void => undefined) => {
    writer.write([new Uint8Array(900)], then);
    return world.runFor(10);
  };
  for (let i = 0; i < 8; i++) await write();
  const segmentsAfter = async (ms: number) => {
    await world.runFor(ms);
    return disk
      .list()
      .flatMap(({ name }) => segmentSequenceOf(name) ?? [])
      .join("");
  };
  return { world, disk, faults: simulated.faults, writer, write, segmentsAfter };
}

test.each([
  [4_001, 3, "234567"],
  [4_001, 7, "34567"],
  [4_000, 7, "7"],
])(
  "with %i bytes to spare, freeing the segments below %i leaves %s",
  async (bytes, below, left) => {
    const { writer, segmentsAfter } = await fillSeven(bytes);

    writer.removeBelow(below);

    expect(await segmentsAfter(10)).toBe(left);
  },
);

test("a freed segment becomes the spare, and the others wait for 30 s from then on", async () => {
  const { disk, writer, write, segmentsAfter } = await fillSeven();
  const preallocate = vi.spyOn(disk, "preallocate");
  writer.removeBelow(7);
  await segmentsAfter(20_000);

  await write();

  expect([await segmentsAfter(29_980), await segmentsAfter(20)]).toEqual(["45678", "78"]);
  expect(preallocate).not.toHaveBeenCalled();
});

test("freed segments also wait while a spare is being written", async () => {
  const { writer, write, segmentsAfter } = await fillSeven();
  writer.removeBelow(2);

  await write(() => writer.removeBelow(4));

  expect(await segmentsAfter(10)).toBe("2345678");
});

test("a full disk ends the wait", async () => {
  const { faults, writer, write, segmentsAfter } = await fillSeven();
  writer.removeBelow(7);
  await segmentsAfter(10);

  faults.failNext = "ENOSPC";
  await write();

  expect(await segmentsAfter(10)).toBe("7");
});

test("a closed writer leaves no timer", async () => {
  const { world, writer, segmentsAfter } = await fillSeven();
  writer.removeBelow(7);
  await segmentsAfter(10);

  await writer.close();

  expect(await countLeftTimers(world)).toBe(0);
});

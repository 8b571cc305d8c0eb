import { expect, test } from "vitest";
import { type ClockOrigin, chooseTime } from "#node/clock/choose-time";

const [DAY, NONE] = [86_400_000, undefined];
const plain = (originMs: number) => ({ originMs, isConfirmed: false });
const sure = (originMs: number) => ({ originMs, isConfirmed: true });
const vague = (originMs: number) => ({ originMs, isConfirmed: false, errorMs: 500 });
const [RIGHT, BEHIND, AHEAD] = [plain(0), plain(-DAY), plain(DAY)];

type Row = [
  name: string,
  machineCount: number,
  ownMs: number,
  before: ClockOrigin | undefined,
  others: ClockOrigin[],
  chosen: ClockOrigin | undefined,
];

test.for<Row>([
  ["of one machine follows its clock's jump", 1, DAY, RIGHT, [], AHEAD],
  ["of two machines uses its own clock", 2, DAY, NONE, [sure(0)], AHEAD],
  ["that starts alone waits", 3, 0, NONE, [], NONE],
  ["waits beside a clock that is behind", 3, 0, NONE, [BEHIND], NONE],
  ["waits beside a clock that is ahead", 3, 0, NONE, [AHEAD], NONE],
  ["waits if three clocks differ", 3, 0, NONE, [AHEAD, BEHIND], NONE],
  ["waits if two stand against two", 4, 0, NONE, [RIGHT, BEHIND, BEHIND], NONE],
  ["agrees with a clock that is a second off", 3, 0, NONE, [plain(1_000)], sure(0)],
  ["disagrees with one that is further off", 3, 0, NONE, [plain(1_001)], NONE],
  ["allows for a ping's round trip", 3, 0, NONE, [vague(-1_500)], sure(0)],
  ["allows for no more than that", 3, 0, NONE, [vague(-1_501)], NONE],
  ["follows a majority's most precise clock", 3, DAY, NONE, [vague(9), RIGHT], sure(0)],
  ["follows a majority against its own course", 3, DAY, sure(DAY), [RIGHT, RIGHT], sure(0)],
  ["keeps a course that the majority shares", 3, DAY, sure(9), [RIGHT, RIGHT], sure(9)],
  ["follows a jump that a majority shares", 3, DAY, sure(0), [AHEAD, sure(0)], sure(DAY)],
  ["that starts follows a confirmed clock", 3, -DAY, NONE, [sure(0)], sure(0)],
  ["waits if confirmed clocks differ", 5, -DAY, NONE, [sure(0), sure(DAY)], NONE],
  ["that is confirmed follows no single clock", 3, 0, sure(0), [sure(DAY)], sure(0)],
  ["follows its clock for a second when alone", 3, 1_000, sure(0), [], sure(1_000)],
  ["ignores a larger jump when alone", 3, 1_001, sure(0), [], sure(0)],
  ["of five ignores a jump of two", 5, DAY, sure(0), [AHEAD], sure(0)],
  ["of five waits if only two are up", 5, 0, NONE, [RIGHT], NONE],
  ["of seven waits if only three are up", 7, 0, NONE, [RIGHT, RIGHT], NONE],
  ["of seven ignores a jump of three", 7, DAY, sure(0), [AHEAD, AHEAD], sure(0)],
  ["of seven keeps its time when a wrong clock comes", 7, 0, RIGHT, [RIGHT, RIGHT, BEHIND], RIGHT],
  ["of five waits beside a right and a wrong clock", 5, 0, NONE, [RIGHT, BEHIND], NONE],
  ["of five waits if two contradict it", 5, -DAY, NONE, [RIGHT, RIGHT], NONE],
])("a node %s", ([, machineCount, ownMs, before, others, chosen]) => {
  const readings = others.map((other) => ({ name: "other", errorMs: 0, ...other }));

  expect(chooseTime(ownMs, before, { machineCount, readings })).toEqual(chosen);
});

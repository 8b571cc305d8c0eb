import { expect, test } from "vitest";
import { layOutServiceMap, waypointsBetween } from "#console/model/service-map";

/** Routes such as `>A A>B`; one without a caller comes from clients. */
function routesOf(text: string) {
  return text.split(" ").map((route) => {
    const [from = "", to = ""] = route.split(">");
    return { by: from === "" ? "ingress" : "service", from: from || null, to } as const;
  });
}

test.each([
  [">A A>B >B", { "/ingress": 0, A: 1, B: 2 }],
  [">A A>A", { "/ingress": 0, A: 1 }],
  [">B B>A A>B", { "/ingress": 0, B: 1, A: 2 }],
  ["A>B", { A: 0, B: 1 }],
])("%s has callers left of those they call", (text, columns) => {
  const nodes = [...layOutServiceMap(routesOf(text)).values()];

  expect(Object.fromEntries(nodes.map(({ id, column }) => [id, column]))).toEqual(columns);
});

test("the order of routes does not move a service, and lines do not cross needlessly", () => {
  const routes = routesOf(">A >B A>Z B>Y");

  const map = layOutServiceMap(routes);

  expect(layOutServiceMap(routes.toReversed())).toEqual(map);
  expect(["Z", "Y"].map((id) => map.get(id)?.height)).toEqual([0.25, 0.75]);
});

test("a line passes beside the services between its ends", () => {
  const map = layOutServiceMap(routesOf(">A A>B B>C >C"));
  const [from, to] = [
    { column: 0, height: 0.5 },
    { column: 3, height: 0.5 },
  ];

  const way = waypointsBetween(from, to, map);

  expect(way.map(({ column, height }) => `${column} ${height.toFixed(2)}`)).toEqual([
    "0 0.50",
    "1 0.33",
    "2 0.33",
    "3 0.50",
  ]);
});

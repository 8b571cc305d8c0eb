import { expect, test } from "vitest";
import { parseObjectFilters } from "#core/model/services/object-filters";

test.each([
  [["status=open"], { status: { eq: "open" } }],
  [["size >= 10", "size<2e1"], { size: { gte: 10, lt: 20 } }],
  [['id="7"', "zip=01234"], { id: { eq: "7" }, zip: { eq: "01234" } }],
  [["a=true", "b=null", "c="], { a: { eq: true }, b: { eq: null }, c: { eq: "" } }],
  [["a=1e999", "b=[1]", "c=x=y"], { a: { eq: "1e999" }, b: { eq: "[1]" }, c: { eq: "x=y" } }],
  [["title^=12"], { title: { prefix: "12" } }],
])("the conditions %j are read", (words, where) => {
  expect(parseObjectFilters(words)).toEqual(where);
});

test.each([["open"], ["a!=1"], ["a==1"], ["a=>1"], ["a<>1"], ["a>==1"], ["a=1", "a=2"]])(
  "the condition %j is refused",
  (...words) => {
    expect(parseObjectFilters(words)).toBeTypeOf("string");
  },
);

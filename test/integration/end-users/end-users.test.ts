// What the tokens of customers reach, on one node that encrypts and audits.
import { afterAll, beforeAll, describe } from "vitest";
import { testApprovals } from "./approvals.ts";
import { testConfinement } from "./confinement.ts";
import { type Shop, startShop } from "./shop.ts";
import { testTokens } from "./tokens.ts";

let shop: Shop;

beforeAll(async () => {
  shop = await startShop();
});
afterAll(() => shop?.close());

describe("a caller's token with limits", () => testApprovals(() => shop));
describe("a tenant's call of a service without tenants", () => testConfinement(() => shop));
describe("the token of an end user", () => testTokens(() => shop));

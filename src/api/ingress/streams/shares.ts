/**
 * The tenant and token to which a stream reader's resources are charged for fair sharing. A tenant
 * cannot enlarge its share with more tokens or streams.
 */
export interface FairShareOwner {
  /**
   * The tenant that is charged: normally a scope. A token that is not restricted to a single scope
   * counts as its own tenant.
   */
  readonly tenant: string;
  /**
   * The token holder within the tenant: the stream name or prefix that a signed token grants, or
   * the name of an API token.
   */
  readonly holder: string;
}

interface Holder<Item> {
  total: number;
  /**
   * The amount of the resource that each item (such as a reader or connection) uses, oldest item
   * first.
   */
  readonly amounts: Map<Item, number>;
}

interface Tenant<Item> {
  total: number;
  readonly holders: Map<string, Holder<Item>>;
}

/**
 * Counts how much of one resource each tenant and each holder uses, and chooses the item to evict
 * when the resource runs out. It reserves nothing, so one token can use all capacity that is
 * otherwise idle.
 */
export class FairShareTracker<Item> {
  readonly #tenants = new Map<string, Tenant<Item>>();
  readonly #owners = new Map<Item, FairShareOwner>();
  #total = 0;

  get total(): number {
    return this.#total;
  }

  /** Charges an item to its owner. The item must not be counted yet. */
  add(item: Item, owner: FairShareOwner, amount = 1): void {
    const tenant = this.#tenants.get(owner.tenant) ?? { total: 0, holders: new Map() };
    const holder = tenant.holders.get(owner.holder) ?? { total: 0, amounts: new Map() };
    this.#tenants.set(owner.tenant, tenant);
    tenant.holders.set(owner.holder, holder);
    this.#owners.set(item, owner);
    holder.amounts.set(item, amount);
    this.#count(tenant, holder, amount);
  }

  /** Stops charging an item to its owner. Idempotent. */
  remove(item: Item): void {
    const owner = this.#owners.get(item);
    if (owner === undefined) return;
    const tenant = this.#tenants.get(owner.tenant) as Tenant<Item>;
    const holder = tenant.holders.get(owner.holder) as Holder<Item>;
    this.#count(tenant, holder, -(holder.amounts.get(item) as number));
    this.#owners.delete(item);
    holder.amounts.delete(item);
    if (holder.amounts.size === 0) tenant.holders.delete(owner.holder);
    if (tenant.holders.size === 0) this.#tenants.delete(owner.tenant);
  }

  /**
   * Returns the oldest item of the biggest consumer: the token holder that uses most, within the
   * tenant that uses most.
   */
  findLargest(): Item | undefined {
    return oldestOf(largestOf(largestOf(this.#tenants)?.holders));
  }

  /**
   * Returns another owner's item to evict, to make room for `owner`. Returns undefined if `owner`
   * already has its fair share. The victim keeps at least as much as `owner` then has, so two
   * owners never keep evicting each other.
   */
  findVictimFor(owner: FairShareOwner): Item | undefined {
    const own = this.#tenants.get(owner.tenant);
    const largest = largestOf(this.#tenants);
    if (exceeds(largest, own)) return oldestOf(largestOf(largest?.holders));
    const neighbour = largestOf(own?.holders);
    return exceeds(neighbour, own?.holders.get(owner.holder)) ? oldestOf(neighbour) : undefined;
  }

  #count(tenant: Tenant<Item>, holder: Holder<Item>, amount: number): void {
    this.#total += amount;
    tenant.total += amount;
    holder.total += amount;
  }
}

interface Counted {
  readonly total: number;
}

function exceeds(other: Counted | undefined, own: Counted | undefined): boolean {
  return (other?.total ?? 0) > (own?.total ?? 0) + 1;
}

function largestOf<Each extends Counted>(all: ReadonlyMap<string, Each> | undefined) {
  let largest: Each | undefined;
  for (const each of all?.values() ?? []) if (each.total > (largest?.total ?? -1)) largest = each;
  return largest;
}

function oldestOf<Item>(holder: Holder<Item> | undefined): Item | undefined {
  return holder?.amounts.keys().next().value;
}

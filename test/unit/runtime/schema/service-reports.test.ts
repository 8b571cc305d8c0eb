// What Stet says about metadata and rules: what is in force, and what has no effect.
import { describe, expect, test } from "vitest";
import { getServiceRoute } from "#api/admin/routes/services";
import { toStoredRulePattern } from "#core/model/flow/rule-pattern";
import type { ManifestOptions } from "#core/model/index";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { ineffectiveMetadataFindings, unmatchedLimitFindings } from "#node/partition-rules";
import {
  type FlowRule,
  SchemaSnapshot,
  ServiceMetadataReports,
  type StoredDeployment,
  type StoredService,
} from "#runtime/schema/index";
import { findServicesChangedByUpgrade } from "#runtime/schema/upgrade-effects";

type Texts = Readonly<Record<string, string>>;

function service(name: string, metadata: Texts, handlers: Record<string, Texts> = { run: {} }) {
  return {
    name,
    type: "virtual-object",
    revision: 1,
    options: {},
    metadata,
    handlers: Object.entries(handlers).map(([name, metadata]) => {
      return { name, type: "exclusive", options: {}, metadata };
    }),
  } satisfies StoredService;
}

function rule(
  written: string,
  flow: FlowRule["flow"] = undefined,
  more: Partial<FlowRule> = {},
): FlowRule {
  const pattern = toStoredRulePattern(written);
  return { pattern, written, flow, disabled: false, version: 1, lastModifiedMs: 0, ...more };
}

function schemaOf(services: readonly StoredService[], metadata: Texts = {}): SchemaSnapshot {
  const deployment = { id: "dp_1", metadata, services } as unknown as StoredDeployment;
  const document = { deployments: [deployment], removed: [] };
  return new SchemaSnapshot(document, 1, STANDARD_SCHEMA_DEFAULTS);
}

function reportOf(one: StoredService, rules?: readonly FlowRule[], metadata?: Texts) {
  const schema = schemaOf([one], metadata);
  const reports = new ServiceMetadataReports(schema, rules);
  const { in_force = [], warnings = [] } =
    schema.latestRevisions().map((each) => reports.of(each))[0] ?? {};
  return { inForce: in_force.map(({ subject, text }) => `${subject}: ${text}`), warnings };
}

const jobs = (metadata: Texts) => service("Jobs", {}, { fetch: metadata });
const unmatched = (services: readonly StoredService[], ...rules: readonly FlowRule[]) =>
  new ServiceMetadataReports(schemaOf(services), rules).ofAllRules() ?? [];

describe("a name without effect", () => {
  test.each([
    ["stet.limits", "stet.limit"],
    ["stet.scopes", "stet.scope"],
    ["stet.expire-after", "stet.expires-after"],
    ["stet.expiresAfter", "stet.expires-after"],
    ["stet.expires_after", "stet.expires-after"],
    ["stet.ttl", "stet.expires-after"],
    ["stet.onExpiry", "stet.on-expiry"],
    ["Stet.Limit", "stet.limit"],
    ["STET_LIMIT", "stet.limit"],
    ["stet-limit", "stet.limit"],
    ["stet.limit ", "stet.limit"],
    ["stet.rate-limit", "stet.rate"],
    ["stet.max-concurrency", "stet.concurrency"],
    ["stet.debounse", "stet.debounce"],
    ["stet.group-by", "stet.group"],
    ["stet.indices", "stet.index"],
  ])("such as %j was probably meant as %s", (name, meant) => {
    const rest = `is unknown, and has no effect (did you mean ${meant}?)`;

    expect(reportOf(service("Jobs", { [name]: "x" }, { fetch: { [name]: "x" } }))).toEqual({
      inForce: [],
      warnings: [
        `"${name}" of the service Jobs ${rest}`,
        `"${name}" of the handler Jobs/fetch ${rest}`,
      ],
    });
  });

  test("that resembles none gets the list of names, and others' names get nothing", () => {
    const { warnings } = reportOf(jobs({ "stet.colour": "red", stetson: "hat", limit: "api" }));

    expect(warnings).toEqual([
      expect.stringMatching(/colour.* The names are stet.limit, .*tool.once$/),
    ]);
  });

  test.each([
    [
      { "stet.on-expiry": "run" },
      "stet.on-expiry of the service Chat has no effect without stet.expires-after",
    ],
    [
      { "stet.group": "{key}" },
      "stet.group of the service Chat has no effect without stet.debounce",
    ],
    [
      { "stet.about": "order id" },
      'stet.about of the service Chat has no effect: "order id" is no',
    ],
  ])("may be a right one: %j", (metadata, text) => {
    expect(reportOf(service("Chat", metadata)).warnings).toEqual([expect.stringContaining(text)]);
  });

  test("may stand in the metadata of the deployment", () => {
    expect(reportOf(jobs({}), [], { "stet.limit": "api" }).warnings).toEqual([
      expect.stringContaining('"stet.limit" of the deployment has no effect'),
    ]);
  });

  test("is none if a handler uses it, or an operator has switched its companion off", () => {
    const group = { "stet.group": "{key}", "stet.on-expiry": "run", "stet.expires-after": "1d" };
    const chat = service("Chat", group, { run: { "stet.singleton": "join" }, other: {} });
    const options = { singleton: "", expires_after: "" };

    expect([reportOf(chat).warnings, reportOf({ ...chat, options }).warnings]).toEqual([[], []]);
  });

  test("has a notice for each service, and a bound on the warnings", () => {
    const many = Object.fromEntries(Array.from({ length: 60 }, (_, at) => [`stet.x${at}`, ""]));
    const schema = schemaOf([service("A", many), service("B", {}), jobs({ "stet.costs": "" })]);

    expect(ineffectiveMetadataFindings(schema)).toEqual([
      { service: "A", detail: expect.stringMatching(/^"stet.x0".*\(and 59 more\)$/) },
      { service: "Jobs", detail: expect.stringContaining("did you mean stet.cost?") },
    ]);
    expect(reportOf(service("A", many)).warnings.slice(50)).toEqual([
      "10 more warnings are not shown",
    ]);
  });
});

describe("a field of a template", () => {
  test.each([
    [{ "stet.limit": "a/{tenant}" }, "{tenant} in stet.limit", "input. Write {$.tenant}"],
    [{ "stet.cost": "t={max.n}" }, "{max.n} in stet.cost", "input. Write {$.max.n}"],
    [{ "stet.used": "t={total}" }, "{total} in stet.used", "result. Write {$.total}"],
    [
      { "stet.singleton": "join", "stet.group": "{[0]}" },
      "{[0]} in stet.group",
      "input. Write {$[0]}",
    ],
  ])("that is a bare word is named: %j", (metadata, place, advice) => {
    expect(reportOf(jobs(metadata)).warnings).toEqual([
      `${place} of the handler Jobs/fetch reads the ${advice} to say so`,
    ]);
  });

  test.each([
    ["$.user.id", "{$.user.id}"],
    ["userId", "{$.userId}"],
    ["key", "{key}"],
    ["header.x-user", "{header.x-user}"],
    ["{header.x-team}/$.u", "{$.u}"],
  ])("without its braces is named: %s", (group, meant) => {
    const { warnings } = reportOf(jobs({ "stet.singleton": "join", "stet.group": group }));

    expect(warnings).toEqual([expect.stringContaining(`all calls. Write ${meant} to read`)]);
  });

  test.each([
    ["model/{$.tenant}", [expect.stringContaining("against only model instead of model/{$.")]],
    ["{header.x-tenant}", [expect.stringContaining("against no limit")]],
    ["model/{key}", []],
  ])("of a handler of expiry is named if it needs an input: %s", (limit, warnings) => {
    const expiry = { "stet.expires-after": "1d", "stet.on-expiry": "run", "stet.limit": limit };

    expect(reportOf(service("Chat", expiry)).warnings).toEqual(warnings);
  });

  test("that says what it reads is not", () => {
    const limit = { "stet.limit": "{$.scope}/{key}/{header.x-user}" };

    expect(reportOf(jobs(limit)).warnings).toEqual([]);
  });

  test("{key} is named in a service that has no keys", () => {
    const plain = { ...jobs({ "stet.limit": "model/{key}" }), type: "service" } as const;

    expect(reportOf(plain).warnings).toEqual([
      expect.stringMatching(/^\{key\} in stet.limit of the handler Jobs\/fetch is always missing/),
    ]);
  });

  test("{scope} is named unless the service requires or inherits a scope", () => {
    const warningsWith = (metadata: Texts) =>
      reportOf(service("Model", metadata, { ask: { "stet.limit": "model/{scope}" } })).warnings;

    expect(
      [{}, { "stet.scope": "required" }, { "stet.scope": "inherit" }].map(warningsWith),
    ).toEqual([
      [expect.stringMatching(/^\{scope\} in stet.limit of the handler Model\/ask .*\{\$\.scope\}/)],
      [],
      [],
    ]);
  });
});

describe("what is in force", () => {
  const chat = service(
    "Chat",
    {
      "stet.expires-after": "6m",
      "stet.on-expiry": "save",
      "stet.index": "status, town=user.city",
      "stet.scope": "confined",
      "stet.limit": "model/{$.tenant}",
    },
    {
      say: { "stet.cost": "tokens={$.max}, images=1", "stet.used": "tokens={$.total}" },
      save: { "stet.priority": "5", "stet.debounce": "quiet=5s, max-wait=90s" },
    },
  );
  const rules = [rule("model"), rule("model/*", undefined, { disabled: true }), rule("other")];

  test("is said in words, and once if it holds for all handlers", () => {
    expect(reportOf(chat, rules)).toEqual({
      inForce: [
        "Chat: state expires after 6 minutes without a write",
        "Chat: the handler save runs before the state expires",
        "Chat: objects can be listed by status, town",
        "Chat: calls without a scope are refused",
        "Chat: a call from a handler inherits the scope of that handler",
        "Chat: its handlers use only the streams, lists and links of their scope",
        "Chat: calls count against the limit model/{$.tenant}, under the rules model, model/* (disabled)",
        "Chat/say: each start costs {$.max} tokens and 1 images",
        "Chat/say: the result says what was used: {$.total} tokens",
        "Chat/save: calls have the priority 5",
        "Chat/save: only the last call runs, after 5 seconds without a new call, or 1 minute " +
          "30 seconds after the first; each key is a group",
      ],
      warnings: [expect.stringContaining("An expiry calls Chat/save without input")],
    });
  });

  test.each<[ManifestOptions, string, string]>([
    [{ expires_after: "180d" }, "after 180 days without a write (set by an operator)", "6 minutes"],
    [{ expires_after: "never" }, "state never expires (set by an operator)", "the handler save"],
    [{ limit: "other" }, "the limit other, under the rule other", "model"],
    [
      { batch: "max-wait=2s" },
      "Chat: calls run as a batch, at 100 items, or 2 seconds",
      "the last",
    ],
  ])("follows an operator's %j", (options, said, unsaid) => {
    const text = reportOf({ ...chat, options }, rules).inForce.join("\n");

    expect([text.includes(said), text.includes(unsaid)]).toEqual([true, false]);
  });

  test("of short forms ends when a rule replaces them", () => {
    const mail = service("Mail", { "stet.concurrency": "1" }, { post: { "stet.rate": "10/s" } });

    expect([reportOf(mail, []), reportOf(mail, [rule("Mail/post")])]).toEqual([
      {
        inForce: ["Mail: at most 1 call at a time", "Mail/post: at most 10 starts in 1 second"],
        warnings: [],
      },
      {
        inForce: [
          "Mail: at most 1 call at a time",
          "Mail/post: the rule Mail/post replaces stet.concurrency and stet.rate",
        ],
        warnings: [],
      },
    ]);
  });

  test.each([
    [undefined, true],
    [{ services: ["Jobs"] }, false],
  ])("names rules to a token with the limits %j: %s", async (limits, isNamed) => {
    const schema = schemaOf([jobs({ "stet.limit": "api/{key}" })]);
    const book = { rules: [rule("api/ada@example.com", { rates: ["5req/1m"] })] };
    const request = { params: { service: "Jobs" }, identity: { roles: ["reader"], limits } };
    const services = { registry: { view: () => schema }, rules: { view: () => book } };

    const text = JSON.stringify(await getServiceRoute.handle(request as never, services as never));

    expect([text.includes("the limit api/{key}"), text.includes("ada@")]).toEqual([true, isNamed]);
  });
});

describe("a unit that only one side names", () => {
  const api = (more: Texts = {}) => jobs({ "stet.limit": "api", ...more });
  const tokens = { budgets: ["100tokens/1d"] };

  test.each([
    ["5requests/1m", "requests", "To count calls, write 5/1m"],
    ["10r/s", "r", "To count calls, write 10/1s"],
    ["100req/1m", "req", "To count calls, write 100/1m"],
    ["2kreq/1m", "kreq", "To count calls, write 2000/1m"],
    ["30ktokens/1m", "ktokens", "Write the count with all its digits: 30000tokens/1m"],
    ["9images/1m", "images", 'Add stet.cost = "images=1", or write 9/1m to count calls'],
  ])("in the rate %s is explained", (rate, unit, advice) => {
    expect(unmatched([api()], rule("api", { rates: [rate] }))).toEqual([
      expect.stringContaining(`no handler under it (Jobs/fetch) costs "${unit}". ${advice}.`),
    ]);
  });

  test("in stet.rate is explained too", () => {
    expect(unmatched([jobs({ "stet.rate": "5requests/1m" })])).toEqual([
      "The rate 5requests/1m of stet.rate of Jobs/fetch limits nothing: no handler under it " +
        '(Jobs/fetch) costs "requests". To count calls, write 5/1m',
    ]);
  });

  test("is said once for a cost in token under a budget in tokens", () => {
    expect(unmatched([api({ "stet.cost": "token=5" })], rule("api", tokens))).toEqual([
      expect.stringContaining(
        'The cost is in "token": write 100token/1d, or "tokens" in stet.cost',
      ),
    ]);
  });

  test.each(["token", "credits"])(
    "%s is found in one handler, although another one costs tokens",
    (unit) => {
      const right = service("Right", { "stet.limit": "api", "stet.cost": "tokens=5" });

      expect(unmatched([right, api({ "stet.cost": `${unit}=5` })], rule("api", tokens))).toEqual([
        `No rule counts the cost in "${unit}" of Jobs/fetch. The rule api counts "tokens": write ` +
          "that in stet.cost",
      ]);
    },
  );

  test.each([
    ["tokens=5", "token={$.n}", 'The cost in "tokens" is never corrected'],
    ["images=1", "tokens={$.n}", 'Add an estimate to stet.cost, or "tokens=0"'],
  ])("is found in stet.used: %s and %s", (cost, used, advice) => {
    const handler = api({ "stet.cost": cost, "stet.used": used });

    expect(unmatched([handler], rule("api", tokens))).toEqual([expect.stringContaining(advice)]);
  });

  test("of a rule for scopes may be in the cost of any handler", () => {
    const costing = service("Model", { "stet.cost": "tokens=5" });
    const rules = [rule("acme", tokens), rule("*", tokens), rule("*/*", tokens)];

    expect(unmatched([costing, api()], ...rules)).toEqual([]);
    expect(unmatched([api()], ...rules)).toHaveLength(3);
  });

  test("of a named limit has to be in the cost of a handler under it", () => {
    const costing = service("Model", { "stet.cost": "tokens=5" });

    expect(unmatched([costing, api()], rule("api", tokens))).toHaveLength(1);
  });

  test.each([{ disabled: true }, { description: "For the permits of Agent" }])(
    "is not reported of a rule with %j",
    (more) => {
      expect(unmatched([api()], rule("api", tokens, more), rule("model", tokens, more))).toEqual(
        [],
      );
    },
  );

  test.each(["mail/a@b.example", "model"])(
    "may be one of permits, if the description of the rule %s says so",
    (pattern) => {
      const described = rule(
        pattern,
        { budgets: ["100images/1d"] },
        { description: "for permits" },
      );

      expect(unmatched([service("Model", { "stet.cost": "tokens=5" })], described)).toEqual([]);
    },
  );

  test.each([
    ["api", "token"],
    ["api", "words"],
    ["api", "ktokens"],
    ["acme", "tokns"],
    ["acme", "requests"],
  ])("is reported whatever the description says: the rule %s in %s", (pattern, unit) => {
    const described = { description: "The plan permits this much" };
    const mistyped = rule(pattern, { budgets: [`100${unit}/1d`] }, described);

    expect(unmatched([api({ "stet.cost": "tokens=5" })], mistyped)).toContainEqual(
      expect.stringContaining(`100${unit}/1d of the rule ${pattern} limits nothing`),
    );
  });

  test.each([
    ["api", "images", ["images"], []],
    ["api", "tokens", ["images"], []],
    ["mail/a@b.example", "requests", ["requests"], []],
    ["model", "imags", ["images"], [expect.stringContaining("Write 100images/1d")]],
    ["acme", "tokens", ["images"], []],
    ["model", "images", [], [expect.stringContaining("--permit-units images")]],
  ])(
    "of the rule %s in %s is compared with the permit units %j",
    (name, unit, permitUnits, all) => {
      const costing = service("Model", { "stet.cost": "tokens=5", "stet.limit": "api" });
      const tested = rule(name, { budgets: [`100${unit}/1d`] }, { permitUnits });

      expect(unmatched([costing], ...(name === "api" ? [] : [rule("api")]), tested)).toEqual(all);
    },
  );

  test("is compared with the permit units of the rule for its first name", () => {
    const parent = rule("img", {}, { permitUnits: ["images"] });
    const child = (unit: string) =>
      rule("img/*", { budgets: [`1${unit}/1d`] }, { description: "for permits" });

    expect(unmatched([], parent, child("images"))).toEqual([]);
    expect(unmatched([], parent, child("image"))).toEqual([expect.stringContaining("1images/1d")]);
  });

  test("has a notice, also if it concerns no service", () => {
    const rules = [rule("api", { rates: ["5req/1m"] }), rule("model", tokens)];

    expect(
      unmatchedLimitFindings({ version: 1, rules, pausedQueues: [] }, schemaOf([api()])),
    ).toEqual([
      { service: "Jobs", detail: expect.stringContaining("5req/1m") },
      { detail: expect.stringMatching(/100tokens\/1d.*--permit-units tokens/) },
    ]);
  });
});

describe("a stored rule under a name that the code declares", () => {
  const declaring = (name: string, ...rules: readonly object[]) =>
    service(name, { "stet.rules": JSON.stringify(rules) });
  const budget = (unit: string) => ({ budgets: [`10${unit}/1mo`] });
  const docs = declaring("Docs", { pattern: "model/*", ...budget("tokens") });
  const ops = (units?: readonly string[]) =>
    declaring("Ops", { pattern: "ops", units }, { pattern: "ops/*", scoped: true });

  test("is checked although it has the declared pattern", () => {
    expect(reportOf(docs, [rule("model/*", budget("token"))]).warnings).toEqual([
      "The budget 10token/1mo of the rule model/* limits nothing: the code declares no unit " +
        '"token" for model. Write 10tokens/1mo. If permits use this unit, set the rule with ' +
        "--permit-units token",
    ]);
    expect(unmatched([docs], rule("model/*", budget("tokens")))).toEqual([]);
  });

  test.each([
    [["tokens"], "tokens", []],
    [["tokens"], "token", [expect.stringMatching(/for ops. Write 10tokens\/1mo$/)]],
    [["tokens"], "images", [expect.stringMatching(/The units are tokens. Declare "images" in/)]],
    [[], "tokens", [expect.stringMatching(/for ops. Declare "tokens" in .* to count calls$/)]],
    [undefined, "tokens", []],
  ])("with the units %j may count %s", (units, unit, warnings) => {
    expect(unmatched([ops(units)], rule("ops/*", budget(unit)))).toEqual(warnings);
  });

  test("is checked whatever its description says", () => {
    const described = { description: "for permits" };
    const rules = [rule("model/*", budget("words"), described), rule("modle/*", {}, described)];

    expect(unmatched([docs], ...rules)).toEqual([
      expect.stringContaining('no unit "words"'),
      expect.stringContaining("Did you mean model/*?"),
    ]);
  });

  test("may count any unit if another service declares the name without units", () => {
    const other = declaring("Other", { pattern: "ops" });

    expect(unmatched([ops([]), other], rule("ops/*", budget("tokens")))).toEqual([]);
  });

  test.each([
    [rule("modle/*", budget("tokens")), ["model/*"]],
    [rule("modle/acme", budget("tokens")), ["model/acme"]],
    [rule("modle/*", undefined, { concurrency: 2 }), ["model/*"]],
    // This may be the rule of a scope.
    [rule("modem", undefined, { concurrency: 2 }), []],
  ])("is told the name if it mistypes it: %#", (mistyped, meant) => {
    expect(unmatched([docs], rule("model/*", budget("tokens")), mistyped)).toEqual(
      meant.map((each) =>
        expect.stringContaining(`the code declares model. Did you mean ${each}?`),
      ),
    );
  });
});

describe("a limit", () => {
  test.each([
    ["api", "api"],
    ["api", "*"],
    ["api/{$.tenant}", "api"],
    ["api/{$.tenant}", "api/*"],
    ["api/{$.tenant}", "api/ada@example.com"],
    ["api/user-{$.id}", "api/user-7"],
    ["api/user-{$.id}", `api/${"a".repeat(32)}`],
    ["{$.tenant}/api", "acme"],
    ["{key}/api", "*/api"],
  ])("%s is named by the rule %s", (limit, pattern) => {
    expect(unmatched([jobs({ "stet.limit": limit })], rule(pattern))).toEqual([]);
  });

  test.each([
    ["api", "other", "nothing. Correct the name, or set a rule: stet rules set 'api' "],
    ["api", "api/*", "nothing. It does not match api/*. "],
    ["api", "API", "nothing. It does not match API. "],
    [
      "openai/{$.id}",
      "opneai/*",
      "match opneai/*. Correct the name, or set a rule: stet rules set 'openai/*'",
    ],
    ["api/user-{$.id}", "api/7", "nothing. It does not match api/7. "],
  ])("%s is not named by the rule %s", (limit, pattern, advice) => {
    const found = unmatched([jobs({ "stet.limit": limit })], rule(pattern));

    expect(found).toEqual([expect.stringContaining(advice)]);
    expect(found[0]).toContain(`No rule names the limit ${limit} of Jobs/fetch`);
  });

  test("under a full rule book names three of its rules", () => {
    const rules = Array.from({ length: 10_000 }, (_, at) => rule(`api/t${at}`));

    expect(reportOf(jobs({ "stet.limit": "api/{key}" }), rules).inForce).toEqual([
      expect.stringMatching(/under the rules api\/t0, api\/t1, api\/t2 and 9997 more$/),
    ]);
  });

  test("has to have a template where a rule has a text that needs a hash", () => {
    expect(unmatched([jobs({ "stet.limit": "api" })], rule("api"), rule("open ai"))).toEqual([
      expect.stringContaining('The rule open ai applies to no call: "open ai" can only be'),
    ]);
  });
});

describe("finishing an upgrade", () => {
  const chat = service(
    "Chat",
    { "stet.expires-after": "6m", "stet.on-expiry": "run" },
    { run: { "stet.limit": "model/{$.tenant}" } },
  );
  const schema = schemaOf([
    chat,
    service("Confined", { "stet.scope": "confined" }),
    service("Plain", { team: "a", "stet.expires-after": "soon" }),
    service("Scoped", { "stet.scope": "required" }),
  ]);
  const CONFINED = [
    "Confined: calls without a scope are refused",
    "Confined: a call from a handler inherits the scope of that handler",
    "Confined: its handlers use only the streams, lists and links of their scope",
  ];
  const ALL = [
    "Chat: state expires after 6 minutes without a write",
    "Chat: the handler run runs before the state expires",
    "Chat: calls count against the limit model/{$.tenant}",
    ...CONFINED,
    "Scoped: calls without a scope are refused",
  ];

  test.each([
    [2, ALL],
    [3, ALL],
    [4, ALL],
    [5, ["Chat/run: its calls before an expiry count against the limit model", ...CONFINED]],
    [6, []],
  ])("from format %i lists the metadata that has had no effect", (format, lines) => {
    const effects = findServicesChangedByUpgrade(schema, format).flatMap(({ effects }) => effects);

    expect(effects.map(({ subject, text }) => `${subject}: ${text}`)).toEqual(lines);
  });
});

test.each([
  [["app.Old"], 1],
  [["app.Old", "app.Mail"], 0],
])("with the rules %j, an app's oldest service has %i warnings of a former one", (rules, count) => {
  const mail = service("Mail", { "stet.app-concurrency": "2" });

  const { warnings } = reportOf(
    mail,
    rules.map((pattern) => rule(pattern)),
  );

  expect(warnings.filter((text) => text.includes("app.Old bounds no app"))).toHaveLength(count);
});

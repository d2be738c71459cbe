/** Compares the verdicts of the servers with what the clients got. */

/** No verdict may be `protected` once a tenth of the clients have failed for this long. */
export const graceMs = 15_000;
export const requestLimitMs = 2000;

/** All processes of a lab share this clock. */
export const nowMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);

/** All requests that a client began from `fromMs` to `toMs` have failed. */
export interface Streak {
  readonly module: string;
  readonly client: number;
  readonly fromMs: number;
  readonly toMs: number;
}

/** A server has given its verdict at some time from `askedMs` to `answeredMs`. */
export interface Sample {
  readonly module: string;
  readonly node: string;
  readonly askedMs: number;
  readonly answeredMs: number;
  readonly isProtected: boolean;
}

export interface Judgement {
  /** Whether a verdict was read during an outage that had outlasted the grace. */
  readonly isJudged: boolean;
  /** The longest time for which `protected` has outlasted the start of an outage. */
  readonly lagMs: number;
  /** The servers that have broken the rule. */
  readonly wrong: readonly string[];
}

/** Judges the samples of one module by the streaks of its clients. */
export function judge(
  samples: readonly Sample[],
  streaks: readonly Streak[],
  clients: number,
): Judgement {
  const aged = samples.map((sample) => {
    const ages = streaks
      .filter(({ toMs }) => toMs >= sample.answeredMs)
      .map(({ fromMs }) => sample.askedMs - fromMs)
      .sort((a, b) => b - a);
    return { ...sample, outageMs: ages[Math.ceil(clients / 10) - 1] ?? 0 };
  });
  const late = aged.filter(({ outageMs }) => outageMs >= graceMs);
  return {
    isJudged: late.length > 0,
    lagMs: Math.max(0, ...aged.filter((one) => one.isProtected).map((one) => one.outageMs)),
    wrong: [...new Set(late.filter((one) => one.isProtected).map(({ node }) => node))],
  };
}

/**
 * Decides whether this server is still in the cluster. A server that was removed from cluster.xml while it was
 * off, or by hand on the other servers, does not know this. It would hear no heartbeats, take the others for
 * dead, and answer all clients alongside them. Any server that it calls tells it, however: the other side either
 * accepts the call, or reports that its cluster.xml does not list the caller.
 *
 * The server with the key of the cluster CA writes cluster.xml, so its answer counts at once. Any other server
 * may have an old file, from before this server joined. Its answer counts only if it repeats itself and no other
 * server accepts a call.
 */

/** How another server responded to the newest call of this one. */
export interface Answer {
  readonly accepts: boolean;
  /** It holds the key of the cluster CA. Known only for a server that refuses. */
  readonly admits: boolean;
  /** Since when its response has been the same. */
  readonly sinceMs: number;
}

export type Answers = Readonly<Record<number, Answer>>;

/** A server replaces an old cluster.xml within this time after it first connects to the server that writes it. */
export const repeatedMs = 1000;

export interface AdmissionRules {
  readonly isOut: (answers: Answers, nowMs: number) => boolean;
}

export const admissionRules: AdmissionRules = {
  isOut: (answers, nowMs) => {
    const all = Object.values(answers);
    const refusals = all.filter(({ accepts }) => !accepts);
    if (refusals.some(({ admits }) => admits)) return true;
    const isAccepted = all.some(({ accepts }) => accepts);
    return !isAccepted && refusals.some(({ sinceMs }) => nowMs - sinceMs >= repeatedMs);
  },
};

/** Adds an answer. If `accepts` is null, the connection has ended, and an earlier acceptance no longer counts. */
export function withAnswer(
  answers: Answers,
  node: number,
  answer: { readonly accepts: boolean | null; readonly admits: boolean },
  nowMs: number,
): Answers {
  const before = answers[node];
  const { accepts, admits } = answer;
  if (accepts === null) {
    // A refusal counts until the same server accepts a call.
    if (before?.accepts !== true) return answers;
    const { [node]: _gone, ...rest } = answers;
    return rest;
  }
  const isSame = before?.accepts === accepts && before.admits === admits;
  return { ...answers, [node]: { accepts, admits, sinceMs: isSame ? before.sinceMs : nowMs } };
}

/** Finds the code and the hint that belong to a sentence with which a module explains a decision. */
import { agentErrors } from './agent.ts';
import { formerSentences } from './former.ts';
import { mirrorErrors } from './mirror.ts';
import { refusalErrors } from './refusal.ts';

export interface Explained {
  readonly code: keyof typeof refusalErrors | keyof typeof apart;
  readonly text: string;
  /** The next step for the operator, with the name of this module. */
  readonly hint: string;
  /** The values of the placeholders in the sentence. */
  readonly values: Readonly<Record<string, string>>;
}

interface Form {
  readonly code: keyof typeof refusalErrors | keyof typeof apart;
  readonly pattern: RegExp;
  readonly hint: string;
}

/** Placeholders that may hold several words. All others hold a single name or number. */
const wide: ReadonlySet<string> = new Set([
  'reason',
  'cause',
  'copy',
  'verb',
  'state',
  'by',
  'node',
  'dir',
  'addrs',
  'devices',
]);

/** Errors that `why` also reports, although they do not come from the rules of the mirror. */
const apart = {
  'HF-AGENT-014': agentErrors['HF-AGENT-014'],
  'HF-AGENT-015': agentErrors['HF-AGENT-015'],
  'HF-AGENT-028': agentErrors['HF-AGENT-028'],
  'HF-AGENT-030': agentErrors['HF-AGENT-030'],
  'HF-AGENT-031': agentErrors['HF-AGENT-031'],
  'HF-MIRROR-016': mirrorErrors['HF-MIRROR-016'],
  'HF-MIRROR-017': mirrorErrors['HF-MIRROR-017'],
  'HF-MIRROR-018': mirrorErrors['HF-MIRROR-018'],
  'HF-MIRROR-031': mirrorErrors['HF-MIRROR-031'],
  'HF-MIRROR-044': mirrorErrors['HF-MIRROR-044'],
} as const;

const all = Object.entries({ ...refusalErrors, ...apart });

/** Returns a pattern that matches a sentence with any values for its placeholders. */
function patternOf(sentence: string): RegExp {
  const parts = sentence
    .split(/\{(\w+)\}/)
    .map((part, at) =>
      at % 2 === 0
        ? part.replace(/[.*+?^$()[\]\\|{}]/g, '\\$&')
        : `(?<${part}>${wide.has(part) ? '.+?' : '\\S+?'})`,
    );
  return new RegExp(`^${parts.join('')}$`, 's');
}

const forms: readonly Form[] = all.flatMap(([code, { sentence, hint }]) =>
  [sentence, formerSentences[code] ?? []]
    .flat()
    .map((text) => ({ code: code as Form['code'], pattern: patternOf(text), hint })),
);

/**
 * Finds the error to which a sentence belongs. Returns null for any other sentence, such as one
 * from the replication engine, which has its own code or none.
 */
export function explainRefusal(text: string, module: string): Explained | null {
  for (const { code, pattern, hint } of forms) {
    const found = pattern.exec(text);
    if (found === null) continue;
    const values: Readonly<Record<string, string>> = { ...found.groups, module };
    const next = hint.replace(/\{(\w+)\}/g, (whole, name: string) => values[name] ?? whole);
    return { code, text, hint: next, values };
  }
  return null;
}

/** Sets up a witness: the command with which it joins, and a test from every server. */
import { useState } from 'preact/hooks';
import type { WitnessTest } from '../../contract/answers/configuration.ts';
import { useAction } from '../lib/action.ts';
import { call, on, Refusal, sentenceOf } from '../lib/api.ts';
import { useDraft } from '../lib/drafts.ts';
import { answering } from '../lib/live.ts';
import { issueToken } from '../lib/token.ts';
import { Copy } from './copy.tsx';
import { ErrorNotice, Notice } from './notice.tsx';
import { Time } from './time.tsx';
import '../styles/lists.css';

/** The command is issued only on request, because its token could replace the present witness. */
export function WitnessJoin({ name }: { readonly name: string }) {
  // The token is a secret, so this draft is never stored in the browser.
  const [issued, setIssued] = useDraft<{ readonly line: string; readonly untilMs: number }>(
    'witness token',
  );
  const { isBusy, error, run } = useAction();
  const issue = (): void =>
    run(async () => {
      const { joinLine, expiresInMs } = await issueToken({ witness: true });
      const line = joinLine.replace('holdfast cluster join', 'holdfast-witness join');
      setIssued({ line, untilMs: Date.now() + expiresInMs });
    });
  const isValid = issued !== undefined && issued.untilMs > Date.now();
  return (
    <div>
      {error !== null && <ErrorNotice error={error} />}
      {isValid && (
        <>
          <p>
            Run this as root on that machine before <Time at={issued.untilMs} />. It works once,
            starts the witness, and prints its address.
          </p>
          <Copy
            text={`${issued.line} --name ${/^[\w.-]+$/.test(name) ? name : 'NAME'}`}
            label="the command for the witness"
          />
        </>
      )}
      <button type="button" disabled={isBusy} onClick={issue}>
        {isValid ? 'Get a new command' : 'Show the join command'}
      </button>
    </div>
  );
}

export interface WitnessTrial {
  /** Empty unless the present settings have been tested. */
  readonly results: readonly WitnessTest[];
  /** Resolves with true if all servers reach the witness. Rejects if the settings are invalid. */
  readonly test: () => Promise<boolean>;
  readonly isForced: boolean;
  readonly force: (isForced: boolean) => void;
}

export function useWitnessTrial(values: Readonly<Record<string, string>>): WitnessTrial {
  const key = JSON.stringify(values);
  const [tested, setTested] = useState({ key: '', results: [] as readonly WitnessTest[] });
  const [forced, setForced] = useState('');
  const testFrom = async (node: string): Promise<WitnessTest> => {
    try {
      return await call(on(node, '/cluster/witness/test'), { method: 'POST', json: { values } });
    } catch (error) {
      const code = error instanceof Refusal ? error.code : '';
      if (code.startsWith('HF-CONFIG-')) throw error;
      return {
        node,
        error:
          code === 'HF-API-003'
            ? 'this server has an older version, which cannot test it'
            : sentenceOf(error),
      };
    }
  };
  return {
    results: tested.key === key ? tested.results : [],
    test: async () => {
      const results = await Promise.all(answering().map(testFrom));
      setTested({ key, results });
      return results.every(({ error }) => error === null);
    },
    isForced: forced === key,
    force: (isForced) => setForced(isForced ? key : ''),
  };
}

export function WitnessResults({ results, isForced, force }: WitnessTrial) {
  return (
    <>
      {results.map(({ node, error }) => (
        <Notice key={node} tone={error === null ? 'good' : 'bad'}>
          <p>
            {error === null
              ? `${node} reaches the witness.`
              : `The test from ${node} has failed: ${error}`}
          </p>
        </Notice>
      ))}
      {results.some(({ error }) => error !== null) && (
        <>
          <p class="muted">
            Check that the witness has joined with this name, and that its firewall admits the port.
          </p>
          <label class="check">
            <input
              type="checkbox"
              checked={isForced}
              onChange={(event) => force(event.currentTarget.checked)}
            />
            <span>
              Use it all the same, although a server that does not reach it cannot take over
            </span>
          </label>
        </>
      )}
    </>
  );
}

/** What each server says about an order that is carried out on all of them or on none. */
import type { TogetherAnswer } from '../../contract/answers/configuration.ts';
import { list } from '../lib/text.ts';
import { Notice, RecordText } from './notice.tsx';
import { Mark } from './state.tsx';

export function TogetherResult({ answer }: { readonly answer: TogetherAnswer }) {
  const changed = answer.servers.filter(({ status }) => status !== null).map(({ node }) => node);
  return (
    <Notice>
      <p>
        <b>
          {changed.length === 0
            ? 'Nothing was changed on any server.'
            : `Only ${list(changed)} took the change, so the servers differ.`}
        </b>{' '}
        Correct this first:
      </p>
      <ul class="answers">
        {answer.servers.map(({ node, errors, status }) => (
          <li key={node}>
            <h3>
              <Mark tone={errors.length === 0 ? 'good' : 'bad'} /> {node}
            </h3>
            {errors.length === 0 ? (
              <p>{status === null ? 'Would accept it.' : 'Has applied it.'}</p>
            ) : (
              errors.map((error) => <RecordText key={error.code + error.message} record={error} />)
            )}
          </li>
        ))}
      </ul>
    </Notice>
  );
}

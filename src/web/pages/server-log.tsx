/** What the agent of a server writes about its own work. */
import { server } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { Tail } from '../parts/tail.tsx';
import '../styles/log.css';

export function ServerLog({ parts: [, node = ''] }: { readonly parts: readonly string[] }) {
  return (
    <>
      <h1 tabIndex={-1}>Log of the agent on {node}</h1>
      <p class="back">
        <a href={link('servers', node)}>Back to {node}</a>
      </p>
      {server(node) === null ? (
        <p>The cluster has no server with this name.</p>
      ) : (
        <Tail key={node} node={node} label={`Log of the agent on ${node}`} />
      )}
    </>
  );
}

/** Links to the same place in the consoles of the other servers. */
import { useEffect, useState } from 'preact/hooks';
import type { ClusterStatus } from '../../client/client.ts';
import { call } from '../lib/api.ts';
import { answeredBy } from '../lib/live.ts';

interface Other {
  readonly node: string;
  readonly url: string;
}

/** Known before it is needed, because later the server can no longer be asked. */
let others: readonly Other[] = [];

export async function learnOthers(): Promise<void> {
  const { nodes, node } = await call<ClusterStatus>('api/v1/cluster');
  const port = location.port === '' ? '' : `:${location.port}`;
  const isDirect = nodes.some(({ addrs }) => addrs.some(({ addr }) => isHost(addr)));
  // Behind a reverse proxy or a virtual IP, the address stays the same.
  others = !isDirect
    ? []
    : nodes.flatMap(({ node: name, addrs: [first] }) =>
        name === node || first === undefined
          ? []
          : [{ node: name, url: `https://${hostOf(first.addr)}${port}/` }],
      );
}

const hostOf = (addr: string): string => (addr.includes(':') ? `[${addr}]` : addr);
const isHost = (addr: string): boolean => location.hostname === hostOf(addr);

export function OtherServers() {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const onChange = (): void => setHash(location.hash);
    addEventListener('hashchange', onChange);
    return () => removeEventListener('hashchange', onChange);
  }, []);
  const reachable = others.filter(({ node }) => node !== answeredBy.value);
  if (reachable.length === 0) return null;
  return (
    <>
      {' '}
      Open this page on{' '}
      {reachable.slice(0, 4).map(({ node, url }, at) => (
        <>
          {at > 0 && ', '}
          <a key={node} href={`${url}${hash}`}>
            {node}
          </a>
        </>
      ))}
      .
    </>
  );
}

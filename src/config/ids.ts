/**
 * Assigns the ids of servers. They must survive changes of cluster.xml, because heartbeats, views
 * and the records of mirrors use them.
 */
import { nodesMax } from './cluster.ts';
import type { ClusterConfig } from './model.ts';
import { editXml, elementsIn, nameIn } from './spelling.ts';

/**
 * Returns the text of a new cluster.xml in which each server that was already in the cluster keeps
 * its id, even if the order in the file has changed. Comments and everything else stay the same. If
 * the ids are already right, the text is returned unchanged. `formerIds` is as in newId.
 */
export function withIdsOf(
  xml: string,
  next: ClusterConfig,
  former: Pick<ClusterConfig, 'nodes'>,
  formerIds: readonly number[],
): string {
  const was = new Map(former.nodes.map(({ id, name }) => [name, id]));
  const taken = new Set(was.values());
  const ids = new Map<string, number>();
  for (const { name } of next.nodes) {
    const id = was.get(name) ?? newId(taken, formerIds);
    taken.add(id);
    ids.set(name, id);
  }
  if (next.nodes.every(({ id, name }) => ids.get(name) === id)) return xml;
  return editXml(xml, (file) => {
    for (const node of elementsIn(file, 'node')) {
      const id = ids.get(nameIn(node));
      // It is enough to write the id where a server is first mentioned.
      ids.delete(nameIn(node));
      node.attributes.delete('id');
      if (id !== undefined) node.attributes.set('id', ` id="${id}"`);
    }
  });
}

/**
 * Finds a server that would be renamed: its name is gone, but one of its addresses appears under a
 * new name.
 */
export function renamed(
  former: ClusterConfig,
  next: ClusterConfig,
): { readonly node: string; readonly name: string } | null {
  const addressesOf = ({ lans }: ClusterConfig, id: number): readonly string[] =>
    lans.flatMap(({ nodes }) => nodes.filter(({ node }) => node === id).map(({ addr }) => addr));
  const isIn = ({ nodes }: ClusterConfig, name: string) => nodes.some((node) => node.name === name);
  for (const gone of former.nodes.filter(({ name }) => !isIn(next, name))) {
    const addrs = addressesOf(former, gone.id);
    const heir = next.nodes
      .filter(({ name }) => !isIn(former, name))
      .find(({ id }) => addressesOf(next, id).some((addr) => addrs.includes(addr)));
    if (heir !== undefined) return { node: gone.name, name: heir.name };
  }
  return null;
}

/**
 * Returns the id for a new server. `former` contains all ids that servers of this cluster have had,
 * with the most recent ones last. A removed server that has not learned of its removal yet still
 * uses its id, so an id is given again only when none is left that was never used, and then the one
 * that has been free for the longest time.
 */
export function newId(taken: ReadonlySet<number>, former: readonly number[]): number {
  const next = Math.max(-1, ...taken, ...former) + 1;
  if (next < nodesMax) return next;
  const unused = Array.from({ length: nodesMax }, (_, id) => id).filter(
    (id) => !former.includes(id),
  );
  // If no id is free, the file is refused when it is read.
  return [...unused, ...former].find((id) => !taken.has(id)) ?? 0;
}

/** Adds the ids of these servers to those that servers have had before (see newId). */
export function withFormerIds(
  former: readonly number[],
  { nodes }: Pick<ClusterConfig, 'nodes'>,
): readonly number[] {
  const ids = nodes.map(({ id }) => id);
  return [...former.filter((id) => !ids.includes(id)), ...ids];
}

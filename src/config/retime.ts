import { contentOf, elementsIn, spell } from './spelling.ts';

/**
 * Returns the text of a cluster.xml with another slost_count. Comments and everything else stay the same, except
 * that an explicit lease is removed, because it follows from the new value. Returns null if there is no `<lans>`
 * to change.
 */
export function withLostCount(xml: string, lostCount: number): string | null {
  const file = spell(xml);
  const [lans] = elementsIn(file, 'lans');
  if (lans === undefined) return null;
  const others = [...lans.attributes].filter(([name]) => !['slost_count', 'lease'].includes(name));
  lans.attributes = new Map([['slost_count', ` slost_count="${lostCount}"`], ...others]);
  return contentOf(file);
}

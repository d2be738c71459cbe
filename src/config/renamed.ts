/** Changes the name of a server in the texts of the configuration files. Comments and everything else stay. */

/** The attributes that name servers, by element. */
const inCluster: Readonly<Record<string, string>> = { node: 'name', arbiter: 'node' };
const inModule: Readonly<Record<string, string>> = {
  service: 'defaultprim',
  heart: 'servers',
  distant: 'node',
  host: 'name',
  address: 'node',
};

export function renamedCluster(xml: string, from: string, to: string): string {
  return eachTag(xml, (element, tag) =>
    withValue(tag, inCluster[element], (value) => withWord(value, from, to)),
  );
}

/** Macros are changed if an attribute that names servers uses them, directly or through other macros. */
export function renamedModule(xml: string, from: string, to: string): string {
  const macros = new Set<string>();
  const change = (value: string): string => {
    for (const [, name = ''] of value.matchAll(/%(\w+)%/g)) macros.add(name);
    return withWord(value, from, to);
  };
  let text = eachTag(xml, (element, tag) => withValue(tag, inModule[element], change));
  for (let known = 0; known < macros.size; ) {
    known = macros.size;
    text = eachTag(text, (element, tag) => {
      const name = /\sname\s*=\s*["']\s*(\w+)/.exec(tag)?.[1] ?? '';
      return element === 'macro' && macros.has(name) ? withValue(tag, 'value', change) : tag;
    });
  }
  return text;
}

/** Returns a cluster.xml without a server, and without the networks that no longer connect any servers. */
export function withoutNode(xml: string, name: string): string {
  const node = /<!--[^]*?-->|[ \t]*<node\b(?:[^>"']|"[^"]*"|'[^']*')*>(?:\s*<\/node>)?[ \t\r]*\n?/g;
  const lan = /<!--[^]*?-->|[ \t]*<lan\s[^]*?<\/lan>[ \t\r]*\n?/g;
  const isComment = (found: string): boolean => found.startsWith('<!--');
  const nameIn = (tag: string) => /\sname\s*=\s*["']\s*([^"']*?)\s*["']/.exec(tag)?.[1];
  const serversIn = (text: string): number =>
    new Set((text.match(node) ?? []).filter((found) => !isComment(found)).map(nameIn)).size;
  const left = xml.replace(node, (found) =>
    isComment(found) || nameIn(found) !== name ? found : '',
  );
  // A network with one server is valid only in a cluster of one.
  const least = serversIn(left) > 1 ? 2 : 1;
  return left.replace(lan, (found) => (isComment(found) || serversIn(found) >= least ? found : ''));
}

/** Returns a cluster.xml in which a server has another address on one network. */
export function withAddress(xml: string, name: string, lan: string, addr: string): string {
  let within = '';
  return eachTag(xml, (element, tag) => {
    const named = /\sname\s*=\s*["']\s*([^"']*?)\s*["']/.exec(tag)?.[1] ?? '';
    if (element === 'lan') within = named;
    const isMeant = element === 'node' && within === lan && named === name;
    return isMeant ? withValue(tag, 'addr', () => addr) : tag;
  });
}

function withWord(list: string, from: string, to: string): string {
  return list.replace(/[^\s,;]+/g, (word) => (word === from ? to : word));
}

function eachTag(xml: string, change: (element: string, tag: string) => string): string {
  // Comments are matched too, so that text inside them is not taken for elements.
  const tag = /<!--[^]*?-->|<(\w+)(?:[^>"']|"[^"]*"|'[^']*')*>/g;
  return xml.replace(tag, (found, element?: string) =>
    element === undefined ? found : change(element, found),
  );
}

function withValue(
  tag: string,
  attribute: string | undefined,
  change: (value: string) => string,
): string {
  return tag.replace(
    /(\s([\w:]+)\s*=\s*)(["'])([^]*?)\3/g,
    (all, start: string, name: string, quote: string, value: string) =>
      name === attribute ? `${start}${quote}${change(value)}${quote}` : all,
  );
}

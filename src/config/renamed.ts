/** Changes the name of a server in the texts of the configuration files. Comments and everything else stay. */
import {
  changeValue,
  editXml,
  elementsIn,
  nameIn,
  removeElements,
  type Spelled,
} from './spelling.ts';

/** The attributes that name servers, by element. */
const inCluster: Readonly<Record<string, string>> = { node: 'name', arbiter: 'node' };
const inModule: Readonly<Record<string, string>> = {
  service: 'defaultprim',
  heart: 'servers',
  distant: 'node',
  host: 'name',
  route: 'host',
  address: 'node',
};

export function renamedCluster(xml: string, from: string, to: string): string {
  return editXml(xml, (file) => {
    for (const element of elementsIn(file))
      changeValue(element, inCluster[element.name] ?? '', (value) => withWord(value, from, to));
  });
}

/** Macros are changed if an attribute that names servers uses them, directly or through other macros. */
export function renamedModule(xml: string, from: string, to: string): string {
  const macros = new Set<string>();
  const change = (value: string): string => {
    for (const [, name = ''] of value.matchAll(/%(\w+)%/g)) macros.add(name);
    return withWord(value, from, to);
  };
  return editXml(xml, (file) => {
    for (const element of elementsIn(file))
      changeValue(element, inModule[element.name] ?? '', change);
    // Iterating over a set includes the names that are added meanwhile.
    for (const name of macros) {
      for (const macro of elementsIn(file, 'macro'))
        if (nameIn(macro) === name) changeValue(macro, 'value', change);
    }
  });
}

/** Returns a cluster.xml without a server, and without the networks that no longer connect any servers. */
export function withoutNode(xml: string, name: string): string {
  const serversIn = (part: Spelled): number => new Set(elementsIn(part, 'node').map(nameIn)).size;
  return editXml(xml, (file) => {
    removeElements(file, (one) => one.name === 'node' && nameIn(one) === name);
    // A network with one server is valid only in a cluster of one.
    const least = serversIn(file) > 1 ? 2 : 1;
    removeElements(file, (one) => one.name === 'lan' && serversIn(one) < least);
  });
}

/** Returns a cluster.xml in which a server has another address on one network. */
export function withAddress(xml: string, name: string, lan: string, addr: string): string {
  return editXml(xml, (file) => {
    const network = elementsIn(file, 'lan').find((one) => nameIn(one) === lan);
    const node = network?.children.find((one) => nameIn(one) === name);
    if (node !== undefined) changeValue(node, 'addr', () => addr);
  });
}

function withWord(list: string, from: string, to: string): string {
  return list.replace(/[^\s,;]+/g, (word) => (word === from ? to : word));
}

/** Parses what `systemctl show` prints. */

export interface Unit {
  readonly id: string;
  readonly isActive: boolean;
  readonly field: (property: string) => string;
  /** The words of properties, each of which may have several lines. */
  readonly words: (...properties: readonly string[]) => string[];
}

function pairsIn(lines: string): (readonly [name: string, value: string])[] {
  return lines.split('\n').map((line) => {
    const at = line.indexOf('=');
    return [line.slice(0, at), line.slice(at + 1)];
  });
}

/** Reads lines of the form `NAME=VALUE`. */
export function fieldsIn(lines: string): (name: string) => string {
  const values = new Map(pairsIn(lines));
  return (name) => values.get(name) ?? '';
}

export function parseUnit(lines: string): Unit {
  const field = fieldsIn(lines);
  const words = (...properties: readonly string[]): string[] =>
    pairsIn(lines)
      .filter(([name]) => properties.includes(name))
      // A name with a backslash is printed as for a shell.
      .flatMap(([, value]) => value.match(/[^\s"]+/g) ?? [])
      .map((word) => word.replaceAll('\\\\', '\\'));
  const isActive = ['active', 'activating', 'reloading'].includes(field('ActiveState'));
  return { id: field('Id'), isActive, field, words };
}

/** Adds `.service` unless the name has a type. A dot alone, as in php8.2-fpm, does not mean that. */
export const fullUnitName = (name: string): string =>
  /\.(?:service|socket|timer|path|target|(?:auto)?mount|swap|device|slice|scope)$/.test(name)
    ? name
    : `${name}.service`;

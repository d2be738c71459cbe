/**
 * The rules of `<failover>`, in the syntax of SafeKit: `label: if (expression) then action();`. They are
 * parsed once, and then evaluated with the states of the resources.
 *
 *   expression  resource == state | resource != state | ! e | e && e | e || e | ( e )
 *               count(state, resource, ...) sign number: how many of these resources are in this state
 *   sign        >= | > | <= | < | == | !=
 *   resource    [local.][0/ or 1/]class.id; as id, * means all of the class and ? any of them
 *   state       init | up | down | unknown
 *   action      stop | stopstart | wait | restart | swap | reboot
 */

export type ResourceState = 'init' | 'up' | 'down' | 'unknown';
export const ruleActions = ['stop', 'stopstart', 'wait', 'restart', 'swap', 'reboot'] as const;
export type RuleAction = (typeof ruleActions)[number];

const signs = {
  '>=': (a: number, b: number) => a >= b,
  '>': (a: number, b: number) => a > b,
  '<=': (a: number, b: number) => a <= b,
  '<': (a: number, b: number) => a < b,
  '==': (a: number, b: number) => a === b,
  '!=': (a: number, b: number) => a !== b,
} as const;
export type Sign = keyof typeof signs;

export type Expression =
  | { readonly is: 'state'; readonly resource: string; readonly state: ResourceState }
  | {
      readonly is: 'count';
      readonly state: ResourceState;
      readonly resources: readonly string[];
      readonly sign: Sign;
      readonly number: number;
    }
  | { readonly is: 'not'; readonly of: Expression }
  | { readonly is: 'and' | 'or'; readonly of: readonly Expression[] };

export interface Rule {
  readonly label: string;
  readonly when: Expression;
  readonly action: RuleAction;
}

/** What is wrong, and on which line of the text, counted from 1. */
export interface RuleFault {
  readonly line: number;
  readonly reason: string;
}

/** More rules than anyone writes by hand. */
const rulesMax = 256;
/** Maximum nesting of brackets and negations. */
const depthMax = 32;
const states: readonly string[] = ['init', 'up', 'down', 'unknown'];
/** Matches comments and white space, and then one token. A resource is one token. */
const tokens =
  /(?:\s|#[^\n]*|\/\*[\s\S]*?\*\/|\/\/[^\n]*)*(==|!=|>=|<=|&&|\|\||[!():;,<>]|[\w.*?/-]+|$|[\s\S])/y;

/** Returns the rules of a text in their order, or the first error in it. */
export function readRules(text: string): readonly Rule[] | RuleFault {
  const reader = new Reader(text);
  try {
    return reader.rules();
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    return { line: reader.line, reason: error.message };
  }
}

/** Returns true if the expression is true for these resources. A resource that is not among them is `unknown`. */
export function holds(when: Expression, resources: ReadonlyMap<string, ResourceState>): boolean {
  switch (when.is) {
    case 'not':
      return !holds(when.of, resources);
    case 'and':
      return when.of.every((part) => holds(part, resources));
    case 'or':
      return when.of.some((part) => holds(part, resources));
    case 'state':
      return isInState(when.resource, when.state, resources);
    case 'count':
      return signs[when.sign](countIn(when, resources), when.number);
  }
}

/** Returns those of the known resources to which an expression refers. */
export function resourcesOf(when: Expression, known: Iterable<string>): readonly string[] {
  if (when.is === 'not') return resourcesOf(when.of, known);
  const all = [...known];
  if (when.is === 'count') {
    return all.filter((name) => when.resources.some((pattern) => matches(pattern, name)));
  }
  if (when.is !== 'state') return when.of.flatMap((part) => resourcesOf(part, all));
  return all.filter((name) => matches(when.resource, name));
}

function isInState(
  resource: string,
  state: ResourceState,
  resources: ReadonlyMap<string, ResourceState>,
): boolean {
  if (!/\.[*?]$/.test(resource)) return (resources.get(resource) ?? 'unknown') === state;
  const found = [...resources].filter(([name]) => matches(resource, name));
  // For a class without resources, no comparison with a state is true.
  if (found.length === 0) return false;
  const isSo = ([, now]: readonly [string, ResourceState]): boolean => now === state;
  return resource.endsWith('*') ? found.every(isSo) : found.some(isSo);
}

/** A resource that several patterns name counts once. */
function countIn(
  { state, resources: patterns }: Extract<Expression, { is: 'count' }>,
  resources: ReadonlyMap<string, ResourceState>,
): number {
  const absent = patterns.filter((one) => !/\.[*?]$/.test(one) && !resources.has(one));
  const found = [...resources].filter(
    ([name, now]) => now === state && patterns.some((pattern) => matches(pattern, name)),
  );
  return found.length + (state === 'unknown' ? new Set(absent).size : 0);
}

function matches(pattern: string, name: string): boolean {
  return /\.[*?]$/.test(pattern) ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

class Unreadable extends Error {}

class Reader {
  readonly #text: string;
  #at = 0;
  #token = '';
  #begin = 0;
  #depth = 0;

  constructor(text: string) {
    this.#text = text;
    this.#next();
  }

  /** The line of the current token. */
  get line(): number {
    return this.#text.slice(0, this.#begin).split('\n').length;
  }

  rules(): readonly Rule[] {
    const rules: Rule[] = [];
    while (this.#token !== '') {
      if (rules.length >= rulesMax) throw new Unreadable(`there are more than ${rulesMax} rules`);
      const label = this.#word('a label');
      if (rules.some((rule) => rule.label === label)) {
        throw new Unreadable(`the label "${label}" is there twice`);
      }
      this.#take(':');
      this.#take('if');
      this.#take('(');
      const when = this.#either();
      this.#take(')');
      this.#take('then');
      rules.push({ label, when, action: this.#action() });
    }
    return rules;
  }

  #action(): RuleAction {
    const word = this.#token;
    const action = ruleActions.find((known) => known === word);
    if (action === undefined) this.#expected(`an action (${ruleActions.join(', ')})`);
    this.#next();
    if (this.#token === '(') {
      this.#next();
      this.#take(')');
    }
    this.#take(';');
    return action;
  }

  #either(): Expression {
    const of = [this.#both()];
    while (this.#token === '||') {
      this.#next();
      of.push(this.#both());
    }
    return of.length === 1 && of[0] !== undefined ? of[0] : { is: 'or', of };
  }

  #both(): Expression {
    const of = [this.#one()];
    while (this.#token === '&&') {
      this.#next();
      of.push(this.#one());
    }
    return of.length === 1 && of[0] !== undefined ? of[0] : { is: 'and', of };
  }

  #one(): Expression {
    this.#depth += 1;
    if (this.#depth > depthMax) throw new Unreadable('it is nested too deeply');
    try {
      if (this.#token === '!') {
        this.#next();
        return { is: 'not', of: this.#one() };
      }
      if (this.#token !== '(') return this.#comparison();
      this.#next();
      const inner = this.#either();
      this.#take(')');
      return inner;
    } finally {
      this.#depth -= 1;
    }
  }

  #comparison(): Expression {
    if (this.#token === 'count') return this.#count();
    const resource = this.#resource();
    const sign = this.#token;
    if (sign !== '==' && sign !== '!=') this.#expected('"==" or "!="');
    this.#next();
    const is: Expression = { is: 'state', resource, state: this.#state() };
    return sign === '==' ? is : { is: 'not', of: is };
  }

  #count(): Expression {
    this.#next();
    this.#take('(');
    const state = this.#state();
    const resources: string[] = [];
    while (this.#token === ',') {
      this.#next();
      resources.push(this.#resource());
    }
    if (resources.length === 0) this.#expected('"," and a resource');
    this.#take(')');
    const sign = this.#token;
    if (!Object.hasOwn(signs, sign))
      this.#expected(`a comparison (${Object.keys(signs).join(', ')})`);
    this.#next();
    const number = this.#token;
    if (!/^\d{1,4}$/.test(number)) this.#expected('a whole number');
    this.#next();
    return { is: 'count', state, resources, sign: sign as Sign, number: Number(number) };
  }

  #state(): ResourceState {
    const state = this.#token;
    if (!states.includes(state)) this.#expected(`a state (${states.join(', ')})`);
    this.#next();
    return state as ResourceState;
  }

  #resource(): string {
    const word = this.#word('a resource');
    if (/^(remote\.|1\/)/.test(word)) {
      throw new Unreadable(
        `"${word}" is a resource of the other server: rules see those of their own`,
      );
    }
    const name = word.replace(/^(local\.)?(0\/)?/, '');
    if (/^[\w-]+\.([\w./-]+|\*|\?)$/.test(name)) return name;
    throw new Unreadable(`"${word}" is no resource: write class.name, such as tcp.web`);
  }

  #word(what: string): string {
    const word = this.#token;
    if (!/^[\w.*?/-]+$/.test(word)) this.#expected(what);
    this.#next();
    return word;
  }

  #take(wanted: string): void {
    if (this.#token !== wanted) this.#expected(`"${wanted}"`);
    this.#next();
  }

  #expected(what: string): never {
    const found = this.#token === '' ? 'the end' : `"${this.#token}"`;
    throw new Unreadable(`expected ${what}, found ${found}`);
  }

  #next(): void {
    tokens.lastIndex = this.#at;
    const found = tokens.exec(this.#text);
    this.#token = found?.[1] ?? '';
    this.#at = tokens.lastIndex;
    this.#begin = this.#at - this.#token.length;
  }
}

/**
 * Reads the configuration for monitoring processes, and the rules that connect checks with actions.
 */
import { readRules } from '../core/checks/failover-rules.ts';
import { actions, belowBin, childrenOf, type Fields } from './fields.ts';
import type { ErrdConfig, FailoverConfig, ProcConfig } from './model.ts';
import { posixRegex } from './posix.ts';
import type { Element } from './xml.ts';
import { messageOf } from '../errors.ts';

/** The module states in which processes are expected. Any other class is user-defined. */
const states = ['both', 'prim', 'pre', 'second', 'sec'] as const;

/** Reads `<errd>`. */
export function readErrd(element: Element, fields: Fields): ErrdConfig {
  const lines = new Map<string, number>();
  const procs = childrenOf(element, 'proc').map((proc): ProcConfig => {
    const name = fields.text(proc, 'name');
    const first = lines.get(name);
    if (first === undefined) lines.set(name, proc.line);
    else fields.problems.error('HF-CONFIG-068', proc.line, { element: 'proc', name, first });
    const action = fields.text(proc, 'action');
    if (!(actions as readonly string[]).includes(action)) belowBin(proc, 'action', action, fields);
    const services = fields.text(proc, 'restart_services');
    unused(proc, services, fields);
    return {
      name,
      service: fields.text(proc, 'service') === 'yes',
      nameRegex: regex(proc, 'nameregex', fields),
      argRegex: regex(proc, 'argregex', fields),
      atLeast: fields.int(proc, 'atleast'),
      atMost: fields.int(proc, 'atmax'),
      action,
      restartServices: services === '' ? [] : services.split(',').map((name) => name.trim()),
      when: states.find((state) => state === fields.text(proc, 'class')) ?? 'custom',
      startAfter: fields.int(proc, 'start_after'),
      line: proc.line,
    };
  });
  return { pollMs: fields.ms(element, 'polltimer'), procs };
}

/** Warns about attributes of SafeKit that have no effect here. */
function unused(proc: Element, services: string, fields: Fields) {
  const ignored = (attribute: string, reason: string) => {
    const values = { attribute, element: 'proc', reason };
    fields.problems.warning('HF-CONFIG-049', fields.line(proc, attribute), values);
  };
  if (services !== '') ignored('restart_services', 'the scripts start and stop all services');
  if (states.some((state) => state === fields.text(proc, 'class'))) return;
  ignored('class', 'classes other than the states of a module are not monitored');
}

/**
 * Reads a regular expression. It is checked by converting it to JavaScript; if that fails, it is
 * hardly valid in POSIX.
 */
function regex(element: Element, attribute: string, fields: Fields): string | null {
  if (!fields.given(element, attribute)) return null;
  const value = fields.text(element, attribute);
  try {
    posixRegex(value);
  } catch (error) {
    const reason = messageOf(error);
    fields.problems.error('HF-CONFIG-079', fields.line(element, attribute), { value, reason });
  }
  return value;
}

/**
 * Reads `<failover>`. Earlier versions read only the rules of automatic mirrors, so those of another module may hold a
 * mistake: such a module keeps its configuration and its other checks, with a warning.
 */
export function readFailover(
  element: Element | undefined,
  kind: 'automatic' | 'manual' | 'other',
  fields: Fields,
): FailoverConfig | null {
  if (element === undefined) return null;
  const read = readRules(element.text);
  if ('reason' in read) {
    const line = element.line + read.line - 1;
    const { reason } = read;
    if (kind === 'automatic') fields.problems.error('HF-CONFIG-127', line, { reason });
    else fields.problems.warning('HF-CONFIG-127', line, { reason });
  }
  return {
    extends: fields.text(element, 'extends') === 'yes',
    periodMs: fields.ms(element, 'period'),
    handleTimeMs: fields.ms(element, 'handle_time'),
    rules: 'reason' in read ? [] : read,
  };
}

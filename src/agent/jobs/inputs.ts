/** Tells from their text what jobs need. A nightly job would be observed too late. */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { leadsTo, orNull, textOf } from '../inspection/places.ts';

const folders = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin'];
const commandWord =
  /(?:^|[;|&(`]|\b(?:if|then|else|do|exec|env|nice|xargs)\s)[ \t]*(?:\w+=\S*[ \t]+)*(\w[\w.+-]*)(?![^\s;|&)`])/gm;
const fullPath = /(?<![\w/.}])\/(?:etc|(?:usr\/(?:local\/)?)?s?bin)\/[\w./@+-]+/g;
const bytesMax = 1 << 18;

const isFile = (path: string): boolean => orNull(() => statSync(path).isFile()) === true;

function namedIn(text: string, isShell: boolean): string[] {
  const code = text.replace(/^\s*#(?!!).*|>\s*\S+/gm, '');
  // Of a script in another language, only the first line is a command.
  const commands = isShell ? code : (/^#!.*/.exec(code)?.[0] ?? '');
  const programs = Array.from(commands.matchAll(commandWord), ([, word]) =>
    folders.map((folder) => `${folder}/${word}`).find(isFile),
  );
  return [...programs, ...(code.match(fullPath) ?? [])].flatMap((path) =>
    path !== undefined && isFile(path) ? resolve(path) : [],
  );
}

/** Returns the programs and the settings that these commands and scripts name. */
export function inputsOf(commands: readonly string[], scripts: readonly string[]): string[] {
  const found = new Set([...scripts, ...commands.flatMap((text) => namedIn(text, true))]);
  for (const path of found) {
    // A package's dependencies bring what its own scripts need.
    if (!scripts.includes(path) && !path.startsWith('/usr/local/')) continue;
    const text = orNull(() => statSync(path).size <= bytesMax) ? textOf(path) : '';
    const isShell = path.endsWith('.sh') || /^#!.*\b(?:ba|da)?sh\b/.test(text);
    if (!text.includes('\0')) for (const one of namedIn(text, isShell)) found.add(one);
  }
  return [...found]
    .filter((path) => !scripts.includes(path))
    .map((path) => (/^\/(?:usr\/)?s?bin\//.test(path) ? leadsTo(path) : path));
}

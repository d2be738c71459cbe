/** Tells from their text what jobs need. A nightly job would be observed too late. */
import { statSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { leadsTo, orNull, textOf } from '../places.ts';
import { mayName } from '../observation/influence.ts';

const folders = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin'];
/** Any of the words after one of these may be the command. */
const wrapper = /^(?:env|nice|ionice|flock|timeout|xargs|nohup|chronic|sudo|runuser|setsid)$/;
const prefix = /^(?:[!{]|if|elif|then|else|while|until|do|exec|time|\w+=.*)$/;
export const fullPath = /(?<![\w/.}])\/(?:etc|(?:usr\/(?:local\/)?)?s?bin)\/[\w./@+-]+/g;
const bytesMax = 1 << 18;

const isFile = (path: string): boolean => orNull(() => statSync(path).isFile()) === true;

function commandsIn(code: string): string[] {
  return code
    .split(/[\n;|&()`]/)
    .flatMap((command) => {
      const words = command.match(/\S+/g)?.filter((word) => !prefix.test(word)) ?? [];
      return wrapper.test(basename(words[0] ?? '')) ? words : words.slice(0, 1);
    })
    .filter((word) => !word.includes('/'));
}

function namedIn(text: string, isShell: boolean): string[] {
  const code = text.replace(/^\s*#(?!!).*|>+&?[ \t]*[^\s;|&)]+/gm, '');
  // Of a script in another language, only the first line is a command.
  const commands = isShell ? code : (/^#!.*/.exec(code)?.[0] ?? '');
  const programs = commandsIn(commands).map((word) =>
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
    if (text.includes('\0')) continue;
    for (const one of namedIn(text, isShell)) if (mayName(path, one)) found.add(one);
  }
  return [...found]
    .filter((path) => !scripts.includes(path))
    .map((path) => (/^\/(?:usr\/)?s?bin\//.test(path) ? leadsTo(path) : path));
}

/** Finds the place where a script stops keepalived, or otherwise relies on it. */
import type { ScriptSource } from './script-sources.ts';

export interface KeepalivedUse {
  /** `names`: the name reaches a command in a way that cannot be followed, as an argument does. */
  readonly kind: 'stops' | 'needs' | 'names';
  /** The file and the line. The line's text is never shown, because it may hold a password. */
  readonly place: string;
  /** The script goes on to exit with an error, so it also works without keepalived. */
  readonly failsToo: boolean;
}

const stopping =
  /\b(stop|restart|disable|mask|down|StopUnit|terminate|(p?kill|killall|killproc)(?!(\s+-q)?\s+-(s\s*)?(0|(SIG)?(USR\d|HUP))\b))\b/;
const controlling =
  /\b(systemctl|service|journalctl|pidof|pgrep|ps|p?kill|killall|rc\.d|init\.d|supervisorctl|monit|docker|podman|psutil)\b/;
/** Its program, its init script, and what it publishes while it runs. */
const belongings =
  /(bin|init\.d|rc\.d|service|subsys)\/keepalived(?![\w./-])|(keepalived|vrrp)[\w/*-]*\.pid\b|\/tmp\/keepalived\.(data|stats|json)|org\.keepalived|KEEPALIVED-MIB/;
/** A process, a unit or a container, but not a part of a path or of an option. */
const name = /(?<![\w./$-])(\w+[_-])?keepalived(\.service|[@_-][\w.-]+)?(?![\w./=-])/;
const abbreviated = /\b(pkill|p?grep|killall|stop)(\s+-\S+)*\s+\^?keepal(i|iv|ive)?(?![\w-])/;
/** keepalived was the parent of its scripts. */
const parent = /\bkill\b[^;&|]*(\$\{?PPID|getppid)/;
const account = /(\s-[uU]|\s--user(name)?|\buser)[\s=]*keepalived\w*|\bkeepalived_script\b/g;

function kindOf(line: string): KeepalivedUse['kind'] | null {
  const plain = line
    .replace(/\[(\w)\]/g, '$1')
    .replace(/["']|\\b?/g, '')
    .replaceAll(':-', ' ');
  const code = plain.includes('journalctl') ? plain : plain.replace(account, ' ');
  const isCertain = [belongings, abbreviated, parent].some((form) => form.test(code));
  if (!isCertain && !name.test(code)) return null;
  if (stopping.test(code)) return 'stops';
  return isCertain || controlling.test(code) ? 'needs' : 'names';
}

/** Returns the gravest use, or null if there is none. */
export function findKeepalivedUse(sources: readonly ScriptSource[]): KeepalivedUse | null {
  const uses = sources.flatMap(({ file, language, lines }) =>
    lines.flatMap((line, at): KeepalivedUse[] => {
      const kind = kindOf(line);
      // Even `ip` contains the bare name.
      if (kind === null || (kind === 'names' && language === 'binary')) return [];
      const place =
        file === null ? 'its command' : language === 'binary' ? file : `${file}:${at + 1}`;
      const next = lines.slice(at + 1).find((one) => one.trim() !== '');
      return [{ kind, place, failsToo: /\bexit[ (]+[1-9]/.test(`${line};${next}`) }];
    }),
  );
  const controls = sources.some(({ lines }) => lines.some((line) => controlling.test(line)));
  const first = (wanted: KeepalivedUse['kind']) => uses.find(({ kind }) => kind === wanted);
  return first('stops') ?? first('needs') ?? (controls ? first('names') : null) ?? null;
}

/** Returns what follows "the check" or "the script" in a report. */
export function keepalivedUseText({ kind, place }: KeepalivedUse): string {
  return {
    stops: `stops keepalived (in ${place}), which will no longer move the address. Remove that, and let a check exit with 1 instead.`,
    needs: `depends on keepalived (in ${place}), which will no longer run. Remove that part.`,
    names: `names keepalived (in ${place}), and may stop it or depend on it. Remove that part.`,
  }[kind];
}

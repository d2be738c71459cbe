/** Keeps root from running a program that other users could replace. */

/** The exit status of `secure` for such a program. Checks hardly ever use it themselves. */
export const insecureExit = 213;

/**
 * Defines the shell function `secure PROGRAM`. It fails, and prints the path, if the program or a
 * directory above it can be changed by somebody else. A symbolic link counts with both of its ends.
 */
export const secureFunction = String.raw`secure() (
    case $1 in */*) file=$1 ;; *) file=$(command -v -- "$1") ;; esac
    case $file in /*) ;; */*) file=$PWD/$file ;; *) exit 0 ;; esac
    set -- /
    for path in "$file" "$(realpath -m -- "$file")"; do
        while [ -n "$path" ]; do set -- "$@" "$path"; path=${'$'}{path%/*}; done
    done
    open=$(find "$@" -maxdepth 0 \( ! -uid 0 -o ! -type l ! \( -type d -perm -1000 \) \
        \( -perm -o+w -o ! -gid 0 -perm -g+w \) \) -print -quit 2>/dev/null)
    [ -z "$open" ] || { echo "users other than root can change $open"; exit ${insecureExit}; }
)`;

export interface Invocation {
  /** Null if only a shell could tell. */
  readonly program: string | null;
  readonly user: string | null;
  readonly group: string | null;
}

const word = String.raw`'[^']*'|"[^"$\x60\\]*"|[\p{L}\w@%+:,./-]+`;
const form = new RegExp(
  String.raw`^(?:! +)?(?:runuser -u (${word})(?: -g (${word}))? -- )?(${word})(?=[\s;&|<>]|$)`,
  'u',
);

/** Returns the program with which a line of shell begins, and the account that runs it. */
export function invocationOf(command: string, user: string | null): Invocation {
  const words: readonly (string | undefined)[] = form.exec(command)?.slice(1) ?? [];
  const [own = user, group = null, program = null] = words.map((one) =>
    one?.replace(/^['"]|['"]$/g, ''),
  );
  return { program, user: own, group };
}

/** Returns the program of a command if it runs with the user or the group of root. */
export function privilegedProgram(command: string, as: string | null): string | null {
  const { program, user, group } = invocationOf(command, as);
  return [user ?? 'root', group].some((name) => name === 'root' || name === '0') ? program : null;
}

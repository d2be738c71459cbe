/** Holds views on the secondary of a pair of engines. */
import { startInView, type View, type ViewSource } from '../../../src/native/view.ts';
import { run, type Side } from './pair.ts';

export function runInView(
  side: Side,
  command: readonly string[],
  more: Partial<ViewSource> = {},
): View {
  const source = { module: 'db', control: side.control, before: side.space.enter, ...more };
  return startInView(source, command);
}

export interface HeldView extends View {
  /** The path under which other processes see the directory of the view. */
  readonly seen: string;
  /** Runs a script there, and returns its output. Rejects if it fails. */
  sh(script: string): Promise<string>;
  /** Rejects unless the view was whole. */
  release(): View['ended'];
}

export async function holdView(side: Side, more: Partial<ViewSource> = {}): Promise<HeldView> {
  const view = runInView(side, ['cat'], more);
  const seen = `/proc/${(await view.began).pid}/root${side.dir}`;
  return {
    ...view,
    seen,
    async sh(script) {
      const { code, out } = await run('env', ['-C', seen, 'sh', '-ec', script]);
      if (code !== 0) throw new Error(`${script}: ${out}`);
      return out.replace(/^sh: .*getcwd.*\n/, '');
    },
    release() {
      view.child.stdin?.destroy();
      return view.ended;
    },
  };
}

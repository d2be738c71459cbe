/** Makes a module with the code and the templates of the last `protect` whose presets were not folders. */
import { importReleased } from './released-source.ts';

export const release = '8f956a3e';

interface Application {
  readonly unit: string;
  readonly port: number;
  readonly dirs: readonly string[];
  readonly vip: string;
}

interface Released {
  readonly presetOf: (unit: string, program: string) => { readonly mode: string };
  readonly designOf: (app: object, order: object, cluster: unknown, node: string) => object;
  readonly moduleArchive: (design: object) => Promise<Uint8Array>;
}

let released: Promise<unknown> | undefined;

export async function releasedModule({ unit, port, dirs, vip }: Application, cluster: unknown) {
  const files = ['protect/presets', 'protect/plan', 'protect/module-files'];
  released ??= importReleased(release, files, { withModules: true });
  const { presetOf, designOf, moduleArchive } = (await released) as Released;
  const preset = presetOf(unit, unit);
  const app = {
    ...{ everywhere: [], stopped: [], onDemand: [], compared: [], ignored: [] },
    ...{ presets: [preset], mode: preset.mode, ack: 'fsync', units: [unit], named: [unit] },
    directories: dirs.map((path) => ({ path, given: path, source: '--dir' })),
    ports: [{ protocol: 'tcp', port, addrs: ['0.0.0.0'] }],
  };
  return moduleArchive(designOf(app, { vips: [vip], timing: 'vm' }, cluster, 's1'));
}

/** Applies the rules of this repository to all of its files. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import {
  agentCycles,
  circles,
  cyclesAcrossFolders,
  directions,
  impurities,
  loadedBy,
  wrongImports,
  wrongIncludes,
} from '../../support/house/imports.ts';
import { read, root, sources } from '../../support/house/source.ts';
import {
  deadLinks,
  dependenciesOf,
  leftoversIn,
  ownChances,
  type PackageJson,
  unusedPackages,
  wrongDependencies,
  wrongErrorCodes,
} from '../../support/house/tidy.ts';

const typeScript = ['.ts'];
const native = ['.cc', '.h', '.hpp', '.c'];
const product = sources(['src'], typeScript);
const engines = sources(['native'], native);
const packageJson = JSON.parse(read('package.json')) as PackageJson;

function none(findings: readonly string[]): void {
  assert.equal(findings.length, 0, `\n${findings.join('\n')}`);
}

describe('import directions', () => {
  test('there is something to look at', () => {
    const parts = new Set(product.map(({ path }) => path.split('/')[1]));
    for (const part of ['core', 'config', 'native', 'agent', 'api', 'cli']) {
      assert.ok(parts.has(part), part);
    }
  });

  test('src: nothing imports upward', () => none(wrongImports(product)));

  test('src: each folder has its place', () => {
    const folders = new Set(
      product
        .map(({ path }) => path.split('/'))
        .flatMap((parts) => (parts.length > 2 ? [parts[1]] : [])),
    );
    none(
      [...folders]
        .filter((name) => name !== undefined && directions[name] === undefined)
        .map(String),
    );
  });

  test('agent: no cycle joins its folders, types included', () => none(agentCycles(product)));

  test('a command does not wait for the XML library, which takes longer to load than all the rest', () => {
    assert.ok(loadedBy('src/agent.ts', product).has('libxml2-wasm'));
    assert.ok(!loadedBy('src/cli/main.ts', product).has('libxml2-wasm'));
  });

  test('the tasks that a server repeats at rest do not load the XML library', () => {
    const tasks = [
      'machine/inspection/files',
      'machine/observation/usage',
      'machine/data-use',
      'sync/tasks',
    ];
    const files = ['src/subprocess-main.ts', ...tasks.map((task) => `src/${task}.ts`)];
    none(files.filter((file) => loadedBy(file, product).has('libxml2-wasm')));
  });

  test('src: no two files load each other', () => none(circles(product)));

  test('src: no cycle crosses folders, types included', () => none(cyclesAcrossFolders(product)));

  test('core: no clock, no chance, no outside', () => {
    none(impurities(product.filter(({ path }) => path.startsWith('src/core/'))));
  });

  test('agent: only spawn.ts starts programs, because others would not expect an exception', () => {
    const agent =
      /^src\/(agent\.ts|(agent|api|arbiter|backup|checkers|client|cluster|machine|module|native|operations|sync|system)\/)/;
    const direct = /^import (?!type )[^;]*'node:child_process';$/m;
    none(
      product
        .filter(
          ({ path, text }) => agent.test(path) && direct.test(text) && !path.endsWith('/spawn.ts'),
        )
        .map(({ path }) => path),
    );
  });

  test('native: engines know neither Node nor each other', () => none(wrongIncludes(engines)));
});

describe('files', () => {
  test('nothing is left over', () => {
    const folders = [
      'src',
      'examples',
      'native',
      'test',
      'bench',
      'tools',
      'modules',
      'docs',
      'schema',
      'bin',
      '.ci',
    ];
    const top = [
      'README.md',
      'CHANGELOG.md',
      'CONTRIBUTING.md',
      'SECURITY.md',
      'package.json',
      'binding.gyp',
    ];
    const all = sources([...folders, ...top], ['']);
    // Pictures are no text.
    const texts = all.filter(({ text }) => !text.includes('\0'));
    none(leftoversIn(texts.filter(({ path }) => !/^test\/\w+\/house\//.test(path))));
  });

  test('no test has a seed of its own', () => {
    const tests = sources(['test'], typeScript);
    const own = ['test/unit/house/', 'test/support/house/', 'test/support/random.ts'];
    none(ownChances(tests.filter(({ path }) => !own.some((folder) => path.startsWith(folder)))));
    const wrong =
      "import * as fc from 'fast-check';\nconst first = Date.now() % 7;\nfoo(Math.random());\n";
    assert.equal(ownChances([{ path: 'test/a.test.ts', text: wrong }]).length, 3);
  });

  test('every test is found by the runner', () => {
    const tests = sources(['test'], typeScript);
    const runs = tests.filter(
      ({ text }) => /from 'node:test'/.test(text) && /^(describe|test)\(/m.test(text),
    );
    none(runs.map(({ path }) => path).filter((path) => !path.endsWith('.test.ts')));
  });
});

describe('errors', () => {
  test('codes are well-formed, unique and used', () => {
    const registry = product.filter(({ path }) => path.startsWith('src/errors/'));
    none(
      wrongErrorCodes(registry, [
        ...product.filter(({ path }) => !path.startsWith('src/errors/')),
        ...engines,
      ]),
    );
  });
});

describe('dependencies', () => {
  const apt = Object.values(
    JSON.parse(read('tools/packages.json')) as Record<string, { apt: string[] }>,
  ).flatMap((group) => group.apt);
  const { packages: locked } = JSON.parse(read('package-lock.json')) as {
    packages: Record<string, { dev?: true; peer?: true; peerDependencies?: object }>;
  };

  test('exact versions, each with its reason', () => {
    none(wrongDependencies(packageJson, apt, read('docs/dependencies.md')));
  });

  test('each that is installed with the product is used by it', () => {
    const peers = Object.values(locked).flatMap((one) => Object.keys(one.peerDependencies ?? {}));
    const names = Object.keys(packageJson.dependencies ?? {}).filter(
      (name) => !peers.includes(name),
    );
    // The engines use the headers of node-addon-api through their build files.
    none(
      unusedPackages(
        names.filter((name) => name !== 'node-addon-api'),
        [...product, ...sources(['bench'], typeScript)],
      ),
    );
    assert.match(read('native/addon.gypi'), /node-addon-api/);
  });

  test("none is installed only as a peer, which npm's archive would leave out", () => {
    none(Object.keys(locked).filter((folder) => locked[folder]?.peer && !locked[folder].dev));
  });

  test('the lock is of this package.json', () => {
    const lock = JSON.parse(read('package-lock.json')) as { packages: { '': PackageJson } };
    assert.deepEqual(
      new Map(dependenciesOf(lock.packages[''])),
      new Map(dependenciesOf(packageJson)),
    );
  });

  test('nan builds with each Node, and only named packages run install scripts', () => {
    assert.match(packageJson.overrides?.['nan'] ?? '', /^\d+\.\d+\.\d+$/);
    const lock = JSON.parse(read('package-lock.json')) as {
      packages: Record<string, { hasInstallScript?: boolean; dev?: boolean }>;
    };
    const scripts = Object.entries(lock.packages)
      .filter(([, entry]) => entry.hasInstallScript)
      .filter(([path]) => path !== '');
    const names = scripts.map(([path]) => path.replace(/^.*node_modules\//, ''));
    none(names.filter((name) => packageJson.allowScripts?.[name] === undefined));
  });
});

describe('documents', () => {
  test('links lead somewhere', () => {
    const documents = sources(
      ['docs', 'README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md'],
      ['.md'],
    );
    none(deadLinks(documents, (path) => existsSync(join(root, path))));
  });
});

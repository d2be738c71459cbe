/** Tests the rules themselves: each must find a planted violation, and nothing else. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  agentCycles,
  circles,
  cyclesAcrossFolders,
  impurities,
  wrongImports,
  wrongIncludes,
} from '../../support/house/imports.ts';
import type { Source } from '../../support/house/source.ts';
import {
  deadLinks,
  leftoversIn,
  unusedPackages,
  wrongDependencies,
  wrongErrorCodes,
} from '../../support/house/tidy.ts';

const file = (path: string, text: string): Source => ({ path, text });

describe('wrongImports', () => {
  const bad: readonly (readonly [string, string])[] = [
    ['src/core/farm.ts', "import { readFileSync } from 'node:fs';"],
    ['src/core/farm.ts', "import { HoldfastError } from '../errors.ts';"],
    ['src/core/farm.ts', "import type { ClusterConfig } from '../config/model.ts';"],
    ['src/sim/run.ts', "import * as z from 'zod';"],
    ['src/config/cluster.ts', "import { Host } from '../agent/agent.ts';"],
    ['src/native/beat.ts', "const { x } = await import('../agent/x.ts');"],
    ['src/agent/agent.ts', "import { serve } from '../api/server.ts';"],
    ['src/agent/agent.ts', "export * from '../cli/io.ts';"],
    ['src/agent/state/runtime.ts', "import type { Farm } from '../farm/runner.ts';"],
    ['src/agent/mirror/vip/primary.ts', "const { x } = await import('../../node.ts');"],
    ['src/agent/hosted-module.ts', "import { x } from './protection/service.ts';"],
    ['src/agent/node.ts', "import { x } from './unlisted/x.ts';"],
    ['src/agent/unlisted/x.ts', "import { x } from '../state/runtime.ts';"],
    ['src/agent/node.ts', "import { x } from '../operations/backup/service.ts';"],
    ['src/machine/places.ts', "import type { Hosted } from '../agent/hosted-module.ts';"],
    ['src/sync/tree.ts', "import type { Hosted } from '../agent/hosted-module.ts';"],
    ['src/api/server.ts', "import { main } from '../cli/program.ts';"],
    ['src/api/server.ts', "import { up } from '../lab/lab.ts';"],
    ['src/errors/agent.ts', "import { paths } from '../system/paths.ts';"],
    ['src/module/package.ts', "import {\n  type A,\n  b,\n} from '../agent/face.ts';"],
    ['src/cli/program.ts', "import '../agent.ts';"],
    ['src/agent.ts', "import { Farm } from './compat/agent.ts';"],
    ['src/console/main.ts', "import { words } from '../web/words.ts';"],
    ['src/cli/program.ts', "import { none } from '../../test/support/house/tidy.ts';"],
  ];
  for (const [path, text] of bad) {
    test(`found: ${path}: ${text.replace(/\s+/g, ' ')}`, () => {
      assert.equal(wrongImports([file(path, text)]).length, 1);
    });
  }

  const good: readonly (readonly [string, string])[] = [
    ['src/core/farm.ts', "import { bucketCount } from './farm-types.ts';"],
    ['src/core/farm.ts', "// import { x } from '../agent/x.ts'\n/* from 'node:fs' */"],
    ['src/sim/run.ts', "import { step } from '../core/farm.ts';"],
    ['src/agent/agent.ts', "import { step } from '../core/farm.ts';\nimport * as z from 'zod';"],
    ['src/agent/farm/runner.ts', "import { Kept } from '../state/runtime.ts';"],
    ['src/agent/float/runner.ts', "import { Farm } from '../farm/runner.ts';"],
    ['src/errors.ts', "import { agentErrors } from './errors/agent.ts';"],
    ['src/cli/program.ts', "const { labCommands } = await import('../lab/cli.ts');"],
    ['src/agent.ts', "import { serve } from './api/server.ts';"],
  ];
  for (const [path, text] of good) {
    test(`let be: ${path}: ${text.replace(/\s+/g, ' ')}`, () => {
      assert.deepEqual(wrongImports([file(path, text)]), []);
    });
  }

  test('the line is that of the import', () => {
    const text = "import { a } from './a.ts';\n\nimport { b } from '../agent/b.ts';\n";
    assert.match(wrongImports([file('src/config/x.ts', text)])[0] ?? '', /^src\/config\/x\.ts:3: /);
  });
});

describe('circles', () => {
  const ring = [
    file('src/lab/a.ts', "import { b } from './b.ts';"),
    file('src/lab/b.ts', "export { c } from './c.ts';"),
    file('src/lab/c.ts', "import { a } from './a.ts';\nimport { d } from './d.ts';"),
    file('src/lab/d.ts', "import type { a } from './a.ts';"),
    file('src/lab/e.ts', "import { a } from './a.ts';\nconst { f } = await import('./e.ts');"),
  ];
  test('found: three files; let be: types, what is loaded later, who loads one of the three', () => {
    const found = circles(ring).map((finding) => finding.slice(0, 12));
    assert.deepEqual(found, ['src/lab/a.ts', 'src/lab/b.ts', 'src/lab/c.ts']);
  });

  test('a cycle of types is found if it leaves its folder', () => {
    const there = file('src/api/a.ts', "import type { B } from './routes/b.ts';");
    const back = file('src/api/routes/b.ts', "import type { A } from '../a.ts';");
    assert.equal(cyclesAcrossFolders([there, back]).length, 2);
    assert.deepEqual(cyclesAcrossFolders([there, ...ring]), []);
  });

  test("a cycle of the agent's folders is found although no file leads back to itself", () => {
    const there = file('src/agent/float/runner.ts', "import { Farm } from '../farm/runner.ts';");
    const back = file('src/agent/farm/notice.ts', "import type { A } from '../float/tracks.ts';");
    const above = file('src/agent/runners.ts', "import { a } from './float/runner.ts';");
    assert.deepEqual(agentCycles([there, back, above]), [
      'src/agent/float/runner.ts:1: agent/farm leads back to agent/float',
      'src/agent/farm/notice.ts:1: agent/float leads back to agent/farm',
    ]);
    assert.deepEqual(agentCycles([there, above]), []);
  });
});

describe('impurities', () => {
  for (const code of [
    'const now = Date.now();',
    'Math.random()',
    'setTimeout(f, 1)',
    'process.env',
  ]) {
    test(`found: ${code}`, () => assert.equal(impurities([file('src/core/a.ts', code)]).length, 1));
  }
  for (const code of ['// Date is not used', "log('the process ended')", 'const update = 1;']) {
    test(`let be: ${code}`, () => assert.deepEqual(impurities([file('src/core/a.ts', code)]), []));
  }
});

describe('wrongIncludes', () => {
  const bad: readonly (readonly [string, string])[] = [
    ['native/beat/engine.cc', '#include <napi.h>'],
    ['native/beat/engine.h', '#include "napi.h"'],
    ['native/beat/engine.cc', '#include "filter/loader.h"'],
    ['native/beat/addon.cc', '#include "../link/link.h"'],
    ['native/common/ring.h', '#include "beat/wire.h"'],
    ['native/replica/wire/record.cc', '#include "replica/state/disk.h"'],
    ['native/replica/serve/server.cc', '#include "replica/send/waits.h"'],
    ['native/replica/serve/server.cc', '#include "../send/waits.h"'],
    ['native/replica/serve/server.cc', '#include "replica/waits.h"'],
    ['native/replica/waits.h', '#include "common/clock.h"'],
  ];
  for (const [path, text] of bad) {
    test(`found: ${path}: ${text}`, () => {
      assert.equal(wrongIncludes([file(path, `// first\n${text}\n`)]).length, 1);
    });
  }
  const good: readonly (readonly [string, string])[] = [
    ['native/beat/addon.cc', '#include <napi.h>'],
    [
      'native/beat/engine.cc',
      '#include "common/ring.h"\n#include "beat/engine.h"\n#include "wire.h"',
    ],
    ['native/beat/engine.cc', '#include <linux/if_ether.h>\n#include "../common/ring.h"'],
    ['native/replica/send/link.cc', '#include "replica/send/link.h"\n#include "waits.h"'],
    ['native/replica/worker/role.cc', '#include "replica/wire/record.h"'],
    ['native/test/beat_test.cc', '#include "beat/engine.h"\n#include "filter/loader.h"'],
  ];
  for (const [path, text] of good) {
    test(`let be: ${path}: ${text.replace(/\n/g, ' ')}`, () => {
      assert.deepEqual(wrongIncludes([file(path, text)]), []);
    });
  }
});

describe('tidy rules', () => {
  test('leftoversIn', () => {
    for (const text of [
      '// TODO later',
      'x(); // FIXME',
      "test.only('a')",
      "'/home/me/x'",
      '/work/x/y',
    ]) {
      assert.equal(leftoversIn([file('src/a.ts', text)]).length, 1, text);
    }
    for (const text of ['mastodon', 'onlyOne(1)', 'at https://agent/work/x', '$HOME/x', 'TODOs']) {
      assert.deepEqual(leftoversIn([file('src/a.ts', text)]), [], text);
    }
  });

  test('wrongErrorCodes', () => {
    const entry = (code: string): string => `  '${code}': {\n    sentence: 'x',\n  },\n`;
    const user = file('src/a.ts', "new HoldfastError('HF-A-001'); 'HF-A-002'");
    const check = (...texts: readonly string[]) =>
      wrongErrorCodes(
        texts.map((text, index) => file(`src/errors/${index}.ts`, text)),
        [user],
      );
    assert.deepEqual(check(entry('HF-A-001') + entry('HF-A-002')), []);
    assert.match(
      check(entry('HF-A-001'), entry('HF-A-001')).join(),
      /also at src\/errors\/0\.ts:1/,
    );
    assert.match(check(entry('HF-A-003')).join(), /nothing uses HF-A-003/);
    assert.match(check(entry('HF-a-1')).join(), /is no error code/);
  });

  test('wrongDependencies', () => {
    const json = { dependencies: { zod: '4.6.7' }, devDependencies: { typescript: '7.0.2' } };
    const table = '| `zod` 4.6.7 | why |\n| `typescript` 7.0.2 | why |\n| `clang` | why |\n';
    assert.deepEqual(wrongDependencies(json, ['clang'], table), []);
    assert.equal(wrongDependencies(json, ['make'], table).length, 1);
    assert.equal(wrongDependencies({ dependencies: { zod: '4.6.8' } }, [], table).length, 1);
    assert.equal(wrongDependencies({ dependencies: { zod: '^4.6.7' } }, [], table).length, 2);
  });

  test('unusedPackages', () => {
    const user = file('src/a.ts', "import * as z from 'zod';\nrequire('fs-ext');");
    assert.deepEqual(unusedPackages(['zod', 'fs-ext'], [user]), []);
    assert.deepEqual(unusedPackages(['fs'], [user]), ['nothing uses fs']);
  });

  test('deadLinks', () => {
    const a = file(
      'docs/a.md',
      '# One & two\n[b](b.md) [top](#one--two) [x](../README.md#start)\n',
    );
    const b = file(
      'docs/b.md',
      '[gone](none.md)\n```\n[in code](none.md)\n```\n[out](https://x.y/z)\n',
    );
    const readme = file('README.md', '## Start\n');
    const exists = (path: string): boolean =>
      ['docs/a.md', 'docs/b.md', 'README.md'].includes(path);
    assert.deepEqual(deadLinks([a, b, readme], exists), ['docs/b.md:1: none.md does not exist']);
    const wrong = file('docs/c.md', '[a](a.md#three)\n');
    assert.equal(deadLinks([a, wrong], exists).length, 1);
  });
});

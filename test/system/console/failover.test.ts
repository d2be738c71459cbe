/**
 * Tests the console as people use it: real agents, a real browser on a client's machine, and one
 * address for all servers, which stays when the server behind it loses its power.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Page } from 'playwright-core';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import { exchange } from '../../../src/client/client.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { skip } from '../../support/lab/support.ts';
import { accept, proof, Visitor } from '../../support/console/visitor.ts';

const password = 'a horse that staples';

describe('the console in a cluster', { skip, timeout: 240_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let visitor: Visitor;
  let page: Page;
  let address: string;

  const invite = async (name: string, role: string): Promise<Invitation> => {
    const [first] = cluster.hosts;
    assert.ok(first !== undefined);
    const path = `/api/v1/people/${name}/invitation`;
    const answer = await exchange(
      { socketPath: first.agentSocket },
      { method: 'POST', path, json: { role } },
    );
    return JSON.parse(answer.toString('utf8')) as Invitation;
  };

  before(async () => {
    lab = await Lab.up({ hosts: 3, lans: 1 });
    cluster = await LabCluster.start(lab);
    address = `https://${lab.vip()}:9443/`;
    const { secret } = await invite('anna', 'admin');
    await cluster.install('console', 'modules/console', { VIP: lab.vip() });
    await cluster.startModule('console');
    const [client] = lab.clients;
    assert.ok(client !== undefined);
    visitor = await Visitor.open(client);
    page = await (await visitor.newPerson()).newPage();
    await accept(page, `${address}#invite=${secret}`, password);
  });

  after(async () => {
    await visitor?.close();
    await lab?.down();
  });

  /** Returns the server that answers the browser at the common address. */
  const shownBy = (): Promise<string> =>
    page.evaluate(
      `fetch('console/session', { headers: ${proof} }).then((answer) => answer.json()).then(({ node }) => node)`,
    );

  test('shows every server, and whether everything is protected', async () => {
    await page.getByRole('heading', { name: 'Everything is protected' }).waitFor();
    const states = page.getByRole('row', { name: 'console' }).getByText('Answers');
    assert.equal(await states.count(), 3);
  });

  test('goes on without a login when the server that shows it loses its power', async (t) => {
    const dead = await shownBy();
    await lab.host(dead).power();
    const began = performance.now();
    await page.getByText(`${dead} does not answer`).first().waitFor();
    await page.getByRole('heading', { name: `${dead} does not answer` }).waitFor();
    await page.locator('.silence').waitFor({ state: 'detached' });
    t.diagnostic(`live again after ${Math.round(performance.now() - began)} ms`);
    assert.notEqual(await shownBy(), dead);
    assert.ok(await page.getByText('SILENT', { exact: true }).isVisible());
  });
});

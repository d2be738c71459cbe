/** Tests the movers for AWS and Hetzner Cloud over HTTP, against local stand-ins. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Accounts } from '../../../src/provider/accounts.ts';
import type { Mover } from '../../../src/provider/mover.ts';
import { config, parseModule } from '../../support/config/fixtures.ts';
import { AwsStandIn, region } from '../../support/provider/aws.ts';
import { floatXml, optionsOf, s1, s2, vips } from '../../support/provider/fixtures.ts';
import { HetznerStandIn } from '../../support/provider/hetzner.ts';
import type { StandIn } from '../../support/provider/stand-in.ts';

const { signal } = new AbortController();
const stranger = { name: 'other', addrs: ['10.9.9.9'], mac: '02:00:00:00:00:09' };
const holders = (cloud: StandIn) => vips.map((vip) => cloud.holderOf(vip));

async function serve(t: TestContext, cloud: StandIn) {
  const url = `http://127.0.0.1:${await cloud.listen()}`;
  // Neither the stand-in nor the pauses of a mover keep a process alive.
  const alive = setInterval(() => {}, 1000);
  t.after(() => {
    clearInterval(alive);
    cloud.close();
  });
  const where =
    cloud instanceof AwsStandIn
      ? `type="aws" region="${region}" endpoint="${url}"`
      : `type="hetzner" endpoint="${url}/v1/"`;
  return (options = optionsOf(s1), more = '') => {
    const { provider } = config(parseModule(floatXml(`<provider ${where} ${more}/>`)));
    assert.ok(provider);
    return new Accounts().moverOf(provider, cloud.secret, options) as Required<Mover>;
  };
}

for (const [name, Cloud, secondId] of [
  ['AWS', AwsStandIn, 'eni-2'],
  ['Hetzner', HetznerStandIn, '102'],
] as const) {
  test(`${name}: both families move, and a validation moves nothing`, async (t) => {
    const cloud = new Cloud([s1, s2], vips);
    const moverOf = await serve(t, cloud);
    const [one, two] = [moverOf(), moverOf(optionsOf(s2))];
    await one.move(signal);
    await two.validate(signal).finally(() => assert.deepEqual(holders(cloud), ['s1', 's1']));
    assert.equal(await one.check(signal), null);
    await two.move(signal);
    assert.deepEqual(holders(cloud), ['s2', 's2']);
    assert.match((await one.check(signal)) ?? '', new RegExp(`192.0.2.1 .* ${secondId}`));
  });

  test(`${name}: read-only and revoked credentials are found, and never shown`, async (t) => {
    const cloud = Object.assign(new Cloud([s1], vips), { mayWrite: false });
    const mover = (await serve(t, cloud))();
    await assert.rejects(mover.validate(signal), /refuses.*(token_readonly|UnauthorizedOperation)/);
    cloud.failNext(/./, cloud.error(400, 'echo', `you sent ${cloud.secret}`));
    await assert.rejects(mover.move(signal), /you sent (?!.*real)/i);
    cloud.secret += 'x';
    await assert.rejects(mover.validate(signal), /refuses.*(unauthorized|AuthFailure)/);
  });

  test(`${name}: an unknown server needs its id, and a missing address holds up no other`, async (t) => {
    const cloud = new Cloud([s1, s2], vips);
    const moverOf = await serve(t, cloud);
    const options = optionsOf({ ...stranger, mac: s2.mac }, ['192.0.2.99', ...vips]);
    await assert.rejects(moverOf(options).validate(signal), { code: 'HF-PROVIDER-004' });
    const mover = moverOf({ ...options, id: secondId });
    await assert.rejects(mover.validate(signal), /192.0.2.99/);
    await assert.rejects(mover.move(signal), /192.0.2.99/);
    assert.deepEqual(holders(cloud), ['s2', 's2']);
  });

  test(`${name}: the id of another server is refused`, async (t) => {
    const moverOf = await serve(t, new Cloud([s1, s2], vips));
    const mover = moverOf({ ...optionsOf(s1), id: secondId });
    await assert.rejects(mover.validate(signal), { code: 'HF-PROVIDER-004' });
    await assert.rejects(mover.move(signal), { code: 'HF-PROVIDER-004' });
  });

  test(`${name}: throttling, a foreign page and a closed port are no success`, async (t) => {
    const cloud = new Cloud([s1], vips);
    const moverOf = await serve(t, cloud);
    const code = 'HF-PROVIDER-003';
    cloud.failNext(cloud.moving, { status: 200, body: '<html/>' });
    await assert.rejects(moverOf().move(signal), { code, message: /unexpected form/ });
    const nowMs = cloud.nowMs();
    Object.assign(cloud, { remaining: -50, nowMs: () => nowMs });
    await assert.rejects(moverOf().check(signal), { code, message: /limit_?exceeded/i });
    cloud.close();
    await assert.rejects(moverOf().move(signal), { code, message: /ECONNREFUSED/ });
  });
}

test('AWS: only the right tables of the own VPC change', async (t) => {
  const cloud = new AwsStandIn([{ ...stranger, addrs: s1.addrs }, s1], vips);
  const moverOf = await serve(t, cloud);
  const cidr = `${vips[0]}/32`;
  Object.assign(cloud.interfaces[0] ?? {}, { vpc: 'vpc-2' });
  cloud.tables.unshift({ id: 'rtb-c', vpc: 'vpc-2', routes: new Map([[cidr, 'eni-0']]) });
  const targets = () => cloud.tables.map(({ routes }) => routes.get(cidr));
  const listed = moverOf(optionsOf(s1), 'route_tables="rtb-a rtb-f"');
  await assert.rejects(listed.move(signal), /no route for 192.0.2.1\/32 in rtb-f/);
  assert.deepEqual(targets(), ['eni-0', 'eni-2', 'eni-0']);
  assert.match((await moverOf().check(signal)) ?? '', /rtb-b/);
  await moverOf().move(signal);
  assert.deepEqual(targets(), ['eni-0', 'eni-2', 'eni-2']);
  for (const one of cloud.interfaces) one.checksSource = true;
  await assert.rejects(moverOf().validate(signal), { code: 'HF-PROVIDER-006', hint: /eni-2/ });
});

test('AWS: a dry run that has succeeded is repeated only on a doubt, or after a failed move', async (t) => {
  const cloud = new AwsStandIn([s1], vips);
  const mover = (await serve(t, cloud))();
  await mover.validate(signal);
  cloud.mayWrite = false;
  await mover.validate(signal);
  mover.doubt();
  await assert.rejects(mover.validate(signal), /UnauthorizedOperation/);
  await assert.rejects(mover.validate(signal), /UnauthorizedOperation/);
  cloud.mayWrite = true;
  await mover.validate(signal);
  cloud.mayWrite = false;
  await assert.rejects(mover.move(signal));
  await assert.rejects(mover.validate(signal), /UnauthorizedOperation/);
});

test('AWS: an outdated description does not prevent a move', async (t) => {
  const cloud = new AwsStandIn([s1, s2], vips);
  const moverOf = await serve(t, cloud);
  await moverOf().move(signal);
  cloud.stale = structuredClone(cloud.tables);
  await moverOf(optionsOf(s2)).move(signal);
  await moverOf().move(signal);
  assert.deepEqual(holders(cloud), ['s1', 's1']);
});

test('Hetzner: a slow action is awaited, once for a /64, in a project with several pages', async (t) => {
  const cloud = new HetznerStandIn([...Array.from({ length: 60 }, () => stranger), s1], vips);
  const mover = (await serve(t, cloud))(optionsOf(s1, [vips[1], '2001:db8::2']));
  cloud.actionMs = 700;
  await mover.move(signal);
  assert.deepEqual([holders(cloud), cloud.count(cloud.moving)], [[null, 's1'], 1]);
  for (const ip of cloud.ips) ip.home_location.network_zone = 'us-east';
  await assert.rejects(mover.validate(signal), /belongs to us-east/);
  for (const ip of cloud.ips) ip.blocked = true;
  await assert.rejects(mover.validate(signal), /blocked/);
});

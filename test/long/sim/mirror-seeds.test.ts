/** Runs the simulator of mirrors with ten times as many seeds as `npm test`. */
process.env['MIRROR_SEEDS'] ??= '16000';
process.env['COPIES_SEEDS'] ??= '1500';
process.env['CABLE_SEEDS'] ??= '1000';
await import('../../unit/sim/mirror-cable.test.ts');
await import('../../unit/sim/mirror-copies.test.ts');
await import('../../unit/sim/mirror.test.ts');

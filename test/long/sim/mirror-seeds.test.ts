/** Runs the simulator of mirrors with ten times as many seeds as `npm test`. */
process.env['MIRROR_SEEDS'] ??= '16000';
await import('../../unit/sim/mirror.test.ts');

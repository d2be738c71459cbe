/** Runs the simulator of farms with ten times as many seeds as `npm test`. */
process.env['SIM_SEEDS'] ??= '2000';
await import('../../unit/sim/sim.test.ts');

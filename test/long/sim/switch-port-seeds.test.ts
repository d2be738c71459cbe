/** Runs the simulator of switch ports with many seeds. */
process.env['PORT_SEEDS'] ??= '200';
await import('../../unit/sim/switch-ports.test.ts');

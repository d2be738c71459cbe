import assert from 'node:assert/strict';

/** Reads a seed, or a number of seeds, from the environment. It may end with the colon that follows it in a report. */
export function seedSetting(name: string): number | undefined {
  const text = process.env[name]?.trim() ?? '';
  if (text === '') return undefined;
  assert.match(text, /^\d+:?$/, `${name} must be a whole number, but it is "${text}"`);
  return Number.parseInt(text, 10);
}

/** Limits that the command line and the agent share. */
export const silenceMaxMs = 30 * 86_400_000;
export const secretChars = 4000;

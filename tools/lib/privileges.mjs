/** Gives the tools the probe of src/lab/privileges.ts, which exists only after the build. */
export async function missingPrivileges() {
  const probe = await import(new URL('../../dist/src/lab/privileges.js', import.meta.url).href);
  return probe.missingPrivileges();
}

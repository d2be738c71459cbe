/** What people may do. The agent, the console's process and its page share this order. */

/**
 * The rights of a caller, from least to most. `monitor`: reads states, events and logs. `control`:
 * also starts, stops and moves modules. `admin`: everything, which is as much as root, because the
 * scripts of a module run as root.
 */
export const roles = ['monitor', 'control', 'admin'] as const;
export type Role = (typeof roles)[number];

/** Returns whether somebody with the role `own` may do what needs the role `needed`. */
export function mayDo(own: Role, needed: Role): boolean {
  return roles.indexOf(own) >= roles.indexOf(needed);
}

/** Returns the one of two roles that has fewer rights. */
export function lesser(a: Role, b: Role): Role {
  return mayDo(a, b) ? b : a;
}

/** Lets the reaction to a lost server run ahead of its bookkeeping. Both are complete when `hurry` returns. */

/** Null unless `hurry` is running. */
let postponed: (() => void)[] | null = null;

/** Does the work, and then all that it has postponed, even if it throws. */
export function hurry(work: () => void): void {
  if (postponed !== null) return work();
  postponed = [];
  try {
    work();
  } finally {
    try {
      catchUp();
    } finally {
      postponed = null;
    }
  }
}

/** Does a chore at the end of `hurry`, or at once if that is not running. Chores keep their order. */
export function afterHurry(chore: () => void): void {
  if (postponed === null) chore();
  else postponed.push(chore);
}

/** Does the postponed chores now, for a caller that depends on them. */
export function catchUp(): void {
  for (let chore = postponed?.shift(); chore !== undefined; chore = postponed?.shift()) chore();
}

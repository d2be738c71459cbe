/** Creates findings. Their callers add the server and the module. */
import type { DoctorFinding } from '../contract/doctor.ts';
import { type ErrorCode, type ErrorValues, HoldfastError, messageOf } from '../errors.ts';

export type Level = DoctorFinding['level'];
export type Findings = readonly DoctorFinding[];

export function passed(check: string, text: string): DoctorFinding {
  return { check, level: 'ok', node: null, module: null, reason: null, text, remedy: '' };
}

export function found<Code extends ErrorCode>(
  check: string,
  level: Level,
  code: Code,
  values?: ErrorValues<Code>,
): DoctorFinding {
  return fromError(check, level, new HoldfastError(code, values));
}

export function fromError(check: string, level: Level, error: unknown): DoctorFinding {
  if (!(error instanceof HoldfastError)) return unchecked(check, error);
  const { code, values, message, hint, place } = error as HoldfastError;
  const at = place === null ? '' : `${place.file}:${place.line}: `;
  return { ...passed(check, at + message), level, reason: { code, values }, remedy: hint };
}

/** A check that breaks must not look like one that has passed. */
export function unchecked(check: string, cause: unknown): DoctorFinding {
  return found(check, 'unknown', 'HF-DOCTOR-001', { reason: messageOf(cause) });
}

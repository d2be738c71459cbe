/** The steps that the server which protects an application asks of each server. */
import * as z from 'zod';
import { Shares } from '../machine/jobs/scope.ts';
import { Assignment, Ending, Extension, WantedFile } from './record.ts';
import { SurveyOrder } from './survey.ts';

const module = z.string().min(1).max(64);
const step = <Name extends string, Shape extends z.ZodRawShape>(name: Name, shape: Shape) =>
  z.object({ step: z.literal(name), ...shape });

const taking = {
  module,
  assignment: Assignment,
  /** The module in base64. */
  archive: z.string(),
  lan: z.string(),
  files: z.array(WantedFile),
};

export const Step = z.discriminatedUnion('step', [
  step('survey', { order: SurveyOrder }),
  step('state', { module }),
  /** Writes a bare record, by which changes before `take` can be undone. */
  step('reserve', { module, assignment: Assignment }),
  step('take', taking),
  /** Takes and starts a module that the other servers already run. It can be repeated. */
  step('join', taking),
  step('members', { module, servers: z.array(z.string()), nodes: z.array(z.int()) }),
  step('start', { module }),
  step('commit', { module }),
  /** The notes of the answer are the paths that the server has refused to change. */
  step('jobs', { module, shares: Shares, force: z.boolean() }),
  step('extend', { module, extension: Extension }),
  step('stop', { module }),
  step('decide', { module, ending: Ending }),
  step('release', { module, ending: Ending }),
]);
export type Step = z.infer<typeof Step>;
export type StepOf<Name extends Step['step']> = Extract<Step, { step: Name }>;

/** The configuration of a module as a person edits it: as a form, or as text. */
import type { FieldKind } from '../../config/form.ts';
import type { ErrorRecord } from '../../errors.ts';
import type { ModuleStatus } from '../agent.ts';
import type { Prerequisite } from '../configuration.ts';

/** A macro of a userconfig.xml, with the comment above it. */
export interface FormField {
  readonly name: string;
  readonly value: string;
  /** The comment above the macro, as plain text. Macros in one block share the comment of the first. */
  readonly help: string;
  /** What the value is, as far as the configuration tells. */
  readonly kind: FieldKind;
  /** Values that fit on this cluster, such as its networks. */
  readonly suggestions: readonly string[];
  /** What the value must be on this cluster, as a sentence; empty if `help` says enough. */
  readonly need: string;
  /** True if the value usually stays as it is. */
  readonly isAdvanced: boolean;
  /** What the review says about this value. */
  readonly errors: readonly ErrorRecord[];
  readonly warnings: readonly ErrorRecord[];
}

/** A userconfig.xml with its form and what the review says about it. */
export interface FilledForm {
  readonly xml: string;
  /** Empty if the file has no macros, or is not well-formed. */
  readonly form: readonly FormField[];
  /** The errors that belong to no field. The file is valid if there are none here and at the fields. */
  readonly errors: readonly ErrorRecord[];
  readonly warnings: readonly ErrorRecord[];
}

/** The userconfig.xml of an installed module. */
export interface ModuleConfiguration extends FilledForm {
  /** The versions that were in force before, newest first. */
  readonly versions: readonly FormerConfiguration[];
  /** False if the file was changed on the server but not applied yet. */
  readonly isApplied: boolean;
}

/** A configuration that was in force before. */
export interface FormerConfiguration {
  readonly id: string;
  /** When it came into force; 0 if that is unknown. */
  readonly wallMs: number;
  /** Who applied it; empty if that is unknown. */
  readonly by: string;
}

/** A ready-made module. */
export interface Template {
  readonly name: string;
  readonly mode: 'mirror' | 'farm' | 'light';
  /** The first sentence of its description. */
  readonly title: string;
  /** What must be done on the servers first, as Markdown. */
  readonly readme: string;
  /** Its userconfig.xml without the examples of addresses, which might belong to somebody. */
  readonly xml: string;
  readonly form: readonly FormField[];
}

/** The result of an order for several servers, which is carried out on all of them or on none. */
export interface TogetherAnswer {
  readonly applied: boolean;
  readonly servers: readonly TogetherServer[];
}

/** What one server did with an order for several. */
export interface TogetherServer {
  readonly node: string;
  /** Why this server refuses the order or does not answer. */
  readonly errors: readonly ErrorRecord[];
  readonly warnings: readonly ErrorRecord[];
  /** The module after the order; null if the order was not carried out here. */
  readonly status: ModuleStatus | null;
}

/** What a module needs before its first start, on all servers that shall run it. */
export interface PrerequisitesAnswer {
  /** True if nothing is missing, so that the module can be installed and started. */
  readonly isReady: boolean;
  /** What concerns the cluster as a whole, or differs between the servers. */
  readonly cluster: readonly (Prerequisite & {
    /** `arbiter`: the form of /cluster/arbiter helps. */
    readonly topic?: 'arbiter';
  })[];
  readonly servers: readonly {
    readonly node: string;
    /** Why this server refuses the configuration or does not answer. */
    readonly errors: readonly ErrorRecord[];
    readonly warnings: readonly ErrorRecord[];
    readonly prerequisites: readonly Prerequisite[];
  }[];
}

/** An element that a configuration file may contain, with its documentation. */
export interface SchemaElement {
  readonly name: string;
  readonly text: string;
  /** How often it may occur in its parent; `max` is null if there is no limit. */
  readonly min: number;
  readonly max: number | null;
  readonly attributes: readonly SchemaAttribute[];
  readonly children: readonly SchemaElement[];
}

/** An attribute that an element may have, with its documentation. */
export interface SchemaAttribute {
  readonly name: string;
  readonly text: string;
  readonly required: boolean;
  /** The default value, or null if there is none. */
  readonly preset: string | null;
  /** The only values that are possible; empty if there are others. */
  readonly values: readonly string[];
  /** What the value must be, such as "a port number from 1 to 65535". */
  readonly wanted: string;
}

/** What a person has to order next, so that a module serves. */
export interface NextStep {
  /**
   * `configure`: correct the configuration. `start`: give the orders of the only choice. `choose`: decide which server
   * begins. `wait`: nothing, it will go on by itself or `why` tells what is missing. `none`: it is running.
   */
  readonly step: 'configure' | 'start' | 'choose' | 'wait' | 'none';
  readonly text: string;
  readonly choices: readonly {
    /** The server to choose; empty if there is no choice. */
    readonly node: string;
    readonly text: string;
    /** The orders to give one after the other. */
    readonly orders: readonly NextOrder[];
  }[];
}

/** An order without a body, sent with POST. */
export interface NextOrder {
  readonly node: string;
  readonly verb: 'start' | 'prim' | 'second';
  /** Its path below /api/v1. */
  readonly path: string;
}

/** The arbiter of the cluster, and which others it could have. */
export interface ArbiterAnswer {
  /** The type in cluster.xml; `operator` if there is none. */
  readonly type: string;
  /** Its attributes in cluster.xml. */
  readonly values: Readonly<Record<string, string>>;
  readonly kinds: readonly ArbiterKind[];
}

/** A type of arbiter that the cluster can have. */
export interface ArbiterKind {
  readonly type: string;
  /** What happens if a server fails. */
  readonly effect: string;
  /** What it needs, and what to do first. */
  readonly needs: string;
  readonly fields: readonly (Pick<SchemaAttribute, 'name' | 'text' | 'preset'> & {
    readonly required: boolean;
    readonly suggestions: readonly string[];
  })[];
}

/** Whether a server reaches a witness. */
export interface WitnessTest {
  readonly node: string;
  /** Why it got no answer, or null if it got one. */
  readonly error: string | null;
}

/** Reads `<backup>`, with which the secondary of a mirror backs up the data. */
import { keepForm, parseKeep, parseRepository, repositoryForm } from './backup-values.ts';
import { readInterval } from './drill.ts';
import { childOf, childrenOf, type Fields, signatureOf } from './fields.ts';
import type { ModuleConfig } from './model.ts';
import type { Element } from './xml.ts';

function signatureWithout(element: Element, service: Element): string {
  const root = service.parent ?? service;
  const rest = { ...service, children: service.children.filter((one) => one !== element) };
  const children = root.children.map((one) => (one === service ? rest : one));
  return signatureOf({ ...root, children }, true);
}

export function readBackup(service: Element, fields: Fields): Pick<ModuleConfig, 'backup'> {
  const element = childOf(service, 'backup');
  if (element === undefined || fields.bad(element)) return {};
  const refuse = (attribute: string, wanted: string): string => {
    const value = fields.text(element, attribute).replace(/(?<=:\/\/).*@/, '…@');
    const values = { attribute, value, wanted, element: 'backup', origin: '' };
    fields.problems.error('HF-CONFIG-016', fields.line(element, attribute), values);
    return '';
  };
  const repository =
    parseRepository(fields.raw(element, 'repository')) ?? refuse('repository', repositoryForm);
  const dirs = ['replicated', 'volume']
    .flatMap((name) => childrenOf(childOf(service, 'rfs'), name))
    .map((one) => fields.raw(one, 'dir').trim().replace(/\/*$/, '/'));
  if (dirs.length === 0) {
    const wanted = '<rfs>, because <backup> saves the replicated directories';
    fields.problems.error('HF-CONFIG-014', element.line, { element: 'service', wanted });
  }
  if (dirs.some((dir) => `${repository}/`.startsWith(dir)))
    refuse('repository', 'a place outside the replicated directories');
  return {
    backup: {
      repository,
      secret: fields.text(element, 'secret'),
      everyMs: readInterval(element, 'every', fields),
      keep: parseKeep(fields.text(element, 'keep')) ?? refuse('keep', keepForm),
      rehearseEveryMs: readInterval(element, 'rehearse', fields),
      signatureWithout: signatureWithout(element, service),
    },
  };
}

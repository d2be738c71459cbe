/** Applies the option `--timing` to the text of a userconfig.xml. */
import { HoldfastError } from '../errors.ts';
import { modeOf } from './form.ts';
import { editXml, elementsIn, setValue } from './spelling.ts';

/** Throws HF-SETUP-013 unless the module is a mirror. */
export function withTiming(xml: string, profile: string): string {
  return editXml(xml, (file) => {
    const [heart] = elementsIn(file, 'heart');
    if (heart === undefined || modeOf(xml) !== 'mirror') throw new HoldfastError('HF-SETUP-013');
    setValue(heart, 'timing', profile);
    // These would override the profile.
    for (const name of ['suspect', 'lease']) heart.attributes.delete(name);
  });
}

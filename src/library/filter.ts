/** `holdfast/filter`: the packet filter that decides which server answers a client. */
export { bucketCount, bucketFlag, openFilter } from '../native/filter.ts';
export type { Filter, FilterConfig, FilterRule, FilterTable, FilterVip } from '../native/filter.ts';

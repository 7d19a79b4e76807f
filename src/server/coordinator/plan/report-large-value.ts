import { smallValueBytesMax } from '../../../base/limits.ts';
import type { CallContext, ReadResult } from '../../../model/request.ts';

/** Tells a call the size of the value that it now holds, if that is large. See `CallContext.onLargeValue`. */
export function reportLargeValue(
  { onLargeValue }: Pick<CallContext, 'onLargeValue'>,
  { record }: Pick<ReadResult, 'record'>,
): void {
  const bytes = record?.value?.bytes.length ?? 0;
  if (bytes > smallValueBytesMax) onLargeValue?.(bytes);
}

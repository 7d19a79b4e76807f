/**
 * Completes a length-delimited protobuf field whose payload is `output[start..end]`. The caller has
 * left one byte for the length; a longer length moves the payload.
 *
 * @returns the offset after the field.
 */
export function endField(output: Buffer, start: number, end: number): number {
  if (end - start > 0x7f) return endLongField(output, start, end);
  output[start - 1] = end - start;
  return end;
}

function endLongField(output: Buffer, start: number, end: number): number {
  let length = end - start;
  const extraBytes = Math.floor((31 - Math.clz32(length)) / 7);
  output.copyWithin(start + extraBytes, start, end);
  let at = start - 1;
  for (; length > 0x7f; length >>>= 7) output[at++] = (length & 0x7f) | 0x80;
  output[at] = length;
  return end + extraBytes;
}
